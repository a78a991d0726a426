"""Writes docs/en/check-rules.md and docs/pt/check-rules.md from the rules: `scripts/commands`."""

from pathlib import Path

from coreto.check.editions import BUILT_IN, read_edition
from coreto.check.reports.listing import FAMILIES, describe
from coreto.check.rules.catalogue import EVERY_RULE
from coreto.texts import LANGUAGES, _, speaking

PAGES = {language: Path(__file__).parents[2] / f"docs/{language}/check-rules.md" for language in LANGUAGES}
HEADS = {
    "en": "# The rules of `coreto check`\n\n[Em português](../pt/check-rules.md)\n\nMade from the rules by "
    "`scripts/commands`. The columns with a year give the part of that assignment from which the rule applies; `·` is "
    "advice, which is never `wrong`. `coreto check list P23` also shows the demand's words and an example. "
    "[check.md](check.md) explains the check of one program, and [check-system.md](check-system.md) that of a system.",
    "pt": "# As regras do `coreto check`\n\n[In English](../en/check-rules.md)\n\nGerada a partir das regras por "
    "`scripts/commands`. As colunas com um ano dão a parte daquele enunciado a partir da qual a regra vale; `·` é um "
    "conselho, que nunca dá `wrong`. `coreto check list P23` mostra também o texto da exigência e um exemplo. "
    "[check.md](check.md) explica a verificação de um programa, e [check-system.md](check-system.md), a de um sistema.",
}
COLUMNS = {"en": ("rule", "what holds", "why", "fix"), "pt": ("regra", "o que vale", "por quê", "como corrigir")}


def page(language):
    editions = [read_edition(name) for name in BUILT_IN]
    with speaking(language):
        due = [{one.rule for one in describe(edition, [edition])} for edition in editions]
        parts = [HEADS[language]]
        for letter, heading in FAMILIES.items():
            rows = [(COLUMNS[language][0], *BUILT_IN, *COLUMNS[language][1:]), ["---"] * (4 + len(BUILT_IN))]
            for number, rule in EVERY_RULE.items():
                since = [first_part(rule, one) if number in own else "" for one, own in zip(editions, due, strict=True)]
                texts = [cell(_(text)) if text else "" for text in (rule.title, rule.why, rule.do)]
                rows += [(number, *since, *texts)] if number.startswith(letter) else []
            parts += [f"## {_(heading)}", "\n".join(f"| {' | '.join(row)} |" for row in rows)]
    return "\n\n".join(parts) + "\n"


def first_part(rule, edition):
    return str(min((edition.demands[name].part for name in rule.demands if name in edition.demands), default="·"))


def cell(text):
    return " ".join(text.replace("|", "\\|").replace("<", "&lt;").split())


if __name__ == "__main__":
    for language, path in PAGES.items():
        path.write_text(page(language), "utf-8")
