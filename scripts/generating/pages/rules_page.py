"""Writes docs/en/check-rules.md and docs/pt/check-rules.md from the rules: `scripts/commands`."""

from pathlib import Path

from coreto.projects.check.editions import BUILT_IN, read_edition
from coreto.projects.check.reports.listing import FAMILIES, describe
from coreto.projects.check.rules.catalogue import EVERY_RULE
from coreto.texts import LANGUAGES, _, speaking

PAGES = {language: Path(__file__).parents[3] / f"docs/{language}/check-rules.md" for language in LANGUAGES}
HEADS = {
    "en": "# The rules of `coreto check`\n\n[Em português](../pt/check-rules.md)\n\n"
    "This page is generated from the code."
    "\n\nThe assignment has five parts. A 3 in the column of a year means that the rule applies from part 3 of that "
    "year's assignment. A `·` marks advice, which costs no points. `coreto check list P23` shows what the assignment "
    "demands, why, and how to fix a program that breaks the rule. [The guide](your-project.md) explains the check.",
    "pt": "# As regras do `coreto check`\n\n[In English](../en/check-rules.md)\n\n"
    "Esta página é gerada a partir do código."
    "\n\nO enunciado tem cinco partes. Um 3 na coluna de um ano indica que a regra vale a partir da parte 3 do "
    "enunciado daquele ano. Um `·` marca um conselho, que não tira pontos. `coreto check list P23` mostra o que o "
    "enunciado exige, por quê, e como corrigir um programa que viola a regra. "
    "[O guia](your-project.md) explica a verificação.",
}
COLUMNS = {"en": ("rule", "what holds"), "pt": ("regra", "o que vale")}


def page(language):
    editions = [read_edition(name) for name in BUILT_IN]
    with speaking(language):
        due = [{one.rule for one in describe(edition, [edition])} for edition in editions]
        parts = [HEADS[language]]
        for letter, heading in FAMILIES.items():
            rows = [(COLUMNS[language][0], *BUILT_IN, COLUMNS[language][1]), ["---"] * (2 + len(BUILT_IN))]
            for number, rule in EVERY_RULE.items():
                since = [first_part(rule, one) if number in own else "" for one, own in zip(editions, due, strict=True)]
                rows += [(number, *since, cell(_(rule.title)))] if number.startswith(letter) else []
            parts += [f"## {_(heading)}", "\n".join(f"| {' | '.join(row)} |" for row in rows)]
    return "\n\n".join(parts) + "\n"


def first_part(rule, edition):
    return str(
        min(
            (edition.requirements[name].part for name in rule.requirements if name in edition.requirements), default="·"
        )
    )


def cell(text):
    return " ".join(text.replace("|", "\\|").replace("<", "&lt;").split())


if __name__ == "__main__":
    for language, path in PAGES.items():
        path.write_text(page(language), "utf-8")
