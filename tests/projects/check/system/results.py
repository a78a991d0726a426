"""The results of a system's report."""


def results_by_rule(report):
    return {verdict.rule: verdict.result for verdict in report.verdicts}
