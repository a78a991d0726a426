"""Command results and their rendering as text, tables or machine-readable data.

Commands never print. They return a type from `results`, which `render` formats as text and `json_data` as JSON.
"""
