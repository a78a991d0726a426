"""Writes docs/en/reference.md and docs/pt/reference.md from the code: `scripts/commands`.

Names, values and signatures are read from the code. Only the sentences that no program prints stand here.
"""

import argparse
import inspect
import pkgutil
from pathlib import Path

import msgspec

import coreto.client
from coreto.cli import statuses
from coreto.cli.parser import build
from coreto.cli.settings import PREFIX, _setting_name
from coreto.client import errors
from coreto.launcher import addresses as ports
from coreto.texts import LANGUAGES, speaking
from coreto.views.picture import draw

PAGES = {language: Path(__file__).parents[2] / f"docs/{language}/reference.md" for language in LANGUAGES}

WORDS = {
    "head": (
        "# Reference\n\n[Em português](../pt/reference.md)\n\nMade from the code by `scripts/commands`. The commands "
        "of the prompt are on [their own page](commands.md).",
        "# Referência\n\n[In English](../en/reference.md)\n\nGerada a partir do código por `scripts/commands`. Os "
        "comandos do prompt estão em [uma página própria](commands.md).",
    ),
    "flags": (
        "## Commands and flags\n\nEvery command also takes `--lang pt|en` and `--help`.",
        "## Comandos e opções\n\nTodo comando aceita também `--lang pt|en` e `--help`.",
    ),
    "flag columns": ("flag | what it does", "opção | o que faz"),
    "settings": (
        "## Settings and environment\n\nThese flags can also be a key in `coreto.toml`, or a variable. A flag wins "
        "over the variable, and the variable over the file ([how](running.md#settings)). `CORETO_CONFIG` names another "
        "file, and `NO_COLOR` turns colours off.",
        "## Configurações e ambiente\n\nEstas opções também podem ser uma chave em `coreto.toml`, ou uma variável. A "
        "opção vale mais que a variável, e a variável mais que o arquivo ([como](running.md#configurações)). "
        "`CORETO_CONFIG` indica outro arquivo, e `NO_COLOR` desliga as cores.",
    ),
    "setting columns": ("key | variable | commands", "chave | variável | comandos"),
    "every command": ("all", "todos"),
    "statuses": ("## Exit statuses", "## Status de saída"),
    "status columns": ("status | meaning", "status | significado"),
    "ports": (
        "## Ports\n\nOnly this machine reaches them, unless you say `--listen`. `--base-port 5655` moves all of them.",
        "## Portas\n\nSó esta máquina as alcança, a não ser com `--listen`. `--base-port 5655` desloca todas.",
    ),
    "port columns": ("port | who | pattern", "porta | quem | padrão"),
    "limits": (
        "## Limits\n\nBeyond a limit, Coreto refuses with a sentence that names it.",
        "## Limites\n\nAlém de um limite, o Coreto recusa com uma frase que diz qual é.",
    ),
    "limit columns": ("what | at most", "o quê | no máximo"),
    "files": (
        "## Files that people write\n\nAll are TOML. `[]` is a list of tables; a key without a default must be given.",
        "## Arquivos que as pessoas escrevem\n\nTodos são TOML. `[]` é uma lista de tabelas; uma chave sem valor "
        "padrão é obrigatória.",
    ),
    "key columns": ("key | type | default", "chave | tipo | padrão"),
    "explained": ("Explained [here]({page}).", "Explicado [aqui]({page})."),
    "python": (
        "## Python\n\n`from coreto import Client`; the errors are in `coreto.client`, and the functions that draw the "
        "events of a journal in `coreto.views.picture.draw`.",
        "## Python\n\n`from coreto import Client`; os erros estão em `coreto.client`, e as funções que desenham os "
        "eventos de um diário em `coreto.views.picture.draw`. As descrições vêm do código, em inglês.",
    ),
    "python columns": ("call | what it does", "chamada | o que faz"),
}
STATUSES = {
    statuses.DONE: ("done", "feito"),
    statuses.FAILED: ("a check failed, or a command was refused", "uma verificação falhou, ou um comando foi recusado"),
    statuses.USAGE: ("wrong usage, or a file with errors", "uso incorreto, ou um arquivo com erros"),
    statuses.UNKNOWN: ("a check reached no verdict", "uma verificação ficou sem veredito"),
    errors.UnreachableError.status: ("no connection", "sem conexão"),
    errors.TimedOutError.status: ("no reply in time", "sem resposta a tempo"),
    errors.ProtocolError.status: ("a reply that cannot be read", "uma resposta ilegível"),
    statuses.INTERNAL: ("a fault of Coreto", "um defeito do Coreto"),
    statuses.INTERRUPTED: ("interrupted", "interrompido"),
}
PORTS = (
    ([ports.BROKER], "broker, for clients", "broker, para clientes", "REQ → ROUTER"),
    ([ports.FOREIGN_BACKEND], "broker, for plain REP servers (`--foreign-servers`)",
     "broker, para servidores REP simples (`--foreign-servers`)", "DEALER → REP"),
    ([ports.XSUB], "proxy, for publishers", "proxy, para quem publica", "PUB → XSUB"),
    ([ports.XPUB], "proxy, for subscribers", "proxy, para assinantes", "XPUB → SUB"),
    ([ports.REFERENCE_OTHER, ports.REFERENCE], "reference", "referência", "REQ → ROUTER"),
    ([ports.BACKEND], "broker, for servers", "broker, para servidores", "DEALER → ROUTER"),
    ([ports.JOURNAL], "the journal of all machines", "o diário de todas as máquinas", "DEALER → ROUTER"),
    ([ports.VIEWS["text"]], "text view: one line for each message", "visão em texto: uma linha por mensagem",
     "XPUB → SUB"),
    ([ports.VIEWS["json"]], "JSON view (`--json-view`)", "visão em JSON (`--json-view`)", "XPUB → SUB"),
    ([ports.VIEWS["msgpack"]], "MessagePack, while 5558 speaks something else",
     "MessagePack, enquanto a 5558 fala outro formato", "XPUB → SUB"),
    ([ports.PAGE], "[the page](page.md)", "[a página](page.md)", "HTTP"),
    ([ports.NATS, ports.NATS_INNER + 2], "NATS servers, if [they keep the log](jetstream.md)",
     "servidores NATS, se [eles guardam o log](jetstream.md)", "NATS"),
    ([ports.FIRST_SERVER + 1, ports.FIRST_SERVER + ports.SERVERS_MAX], "servers", "servidores",
     "REQ, DEALER → ROUTER"),
    ([ports.JOINED[0], ports.JOINED[-1]], "servers that joined from other machines",
     "servidores que entraram de outras máquinas", "DEALER → ROUTER"),
)  # fmt: skip
LIMITS = (
    ("wire.limits:NAME_CHARACTERS", "characters of a name", "caracteres de um nome"),
    ("wire.limits:TEXT_BYTES", "a message, in UTF-8", "uma mensagem, em UTF-8"),
    ("wire.limits:REQUEST_ID_CHARACTERS", "characters of a request's `id`", "caracteres do `id` de uma requisição"),
    ("wire.limits:FRAME_BYTES_CLIENT", "a frame from a client", "um frame de um cliente"),
    ("wire.limits:FRAMES_PER_MESSAGE", "frames of one request", "frames de uma requisição"),
    ("wire.limits:JSON_DEPTH_MAX", "nesting of a JSON request", "aninhamento de uma requisição JSON"),
    ("wire.limits:HISTORY_ROWS_MAX", "messages in one `history` reply", "mensagens em uma resposta de `history`"),
    ("wire.limits:ANSWER_BYTES_MAX", "one `history` reply", "uma resposta de `history`"),
    ("wire.limits:LIST_ROWS_MAX", "names in one `users` or `channels` reply",
     "nomes em uma resposta de `users` ou `channels`"),
    ("wire.limits:UNREAD_MAX", "unread messages counted in a conversation",
     "mensagens não lidas contadas em uma conversa"),
    ("launcher.addresses:SERVERS_MAX", "servers of `coreto up`", "servidores de `coreto up`"),
    ("page.link:CONNECTIONS_MAX", "connections to the page", "conexões com a página"),
    ("page.connections:HOST_CONNECTIONS_MAX", "connections to the page from one other address",
     "conexões com a página de um mesmo outro endereço"),
    ("cli.settings:BYTES_MAX", "`coreto.toml`", "`coreto.toml`"),
    ("cli.talk:SCRIPT_BYTES_MAX", "a file for `--script`", "um arquivo para `--script`"),
    ("launcher.dialects:BYTES_MAX", "a dialect", "um dialeto"),
    ("lab.scenarios.reading:FILE_BYTES_MAX", "a scenario", "um cenário"),
    ("lab.scenarios.model:STEPS_MAX", "steps of a scenario", "passos de um cenário"),
    ("simulator.lessons:SCRIPT_BYTES_MAX", "a protocol script", "um roteiro do protocolo"),
    ("journal.file:FILE_BYTES_MAX", "a journal that is written", "um diário ao ser gravado"),
    ("journal.file:LINE_BYTES_MAX", "one line of a journal", "uma linha de um diário"),
    ("check.programs.submission:BYTES_MAX", "`check.toml`", "`check.toml`"),
    ("check.editions:BYTES_MAX", "an edition of the assignment", "uma edição do enunciado"),
    ("compose.plan:CONTAINERS_MAX", "containers of a project", "contêineres de um projeto"),
    ("check.classes.decisions:BYTES_MAX", "`decisions.toml`", "`decisions.toml`"),
    ("compose.folders:BYTES_MAX", "the folder of a project", "a pasta de um projeto"),
)  # fmt: skip
FILES = (
    ("lab.scenarios.model:Scenario", "Scenario", "Cenário", "scenarios.md"),
    ("wire.dialect:Dialect", "Dialect", "Dialeto", "connect.md"),
    ("check.programs.submission:Submission", "`check.toml`", "`check.toml`", "check.md"),
    ("check.editions:Edition", "Edition", "Edição", "check-system.md"),
)
TYPES = {"Str": "text", "Int": "integer", "Float": "number", "Bool": "true, false", "Dict": "table", "Any": "any"}
TYPES_PT = {"text": "texto", "integer": "inteiro", "number": "número", "table": "tabela", "any": "qualquer"}


def page(language):
    def pick(pair):
        return pair[language == "pt"]

    def words(name):
        return pick(WORDS[name])

    with speaking(language):
        commands = list(leaves(build()[0], "coreto", ""))
    parts = [words("head"), words("flags")]
    for path, text, parser in commands:
        parts += [f"### {path}", f"{text[0].upper()}{text[1:]}.", table(words("flag columns"), flag_rows(parser))]
    parts += [words("settings"), table(words("setting columns"), setting_rows(commands, words("every command")))]
    parts += [words("statuses"), table(words("status columns"), [(key, pick(pair)) for key, pair in STATUSES.items()])]
    rows = [(" … ".join(str(ports.BASE_PORT + port) for port in span), pick(who), how) for span, *who, how in PORTS]
    parts += [words("ports"), table(words("port columns"), rows)]
    rows = [(pick(what), amount(name, language)) for name, *what in LIMITS]
    parts += [words("limits"), table(words("limit columns"), rows), words("files")]
    for name, *title, other in FILES:
        rows = key_rows(msgspec.inspect.type_info(named(name)), "", language)
        parts += [f"### {pick(title)}", words("explained").format(page=other), table(words("key columns"), rows)]
    parts += [words("python"), table(words("python columns"), python_rows())]
    return "\n\n".join(filter(None, parts)) + "\n"


def named(name):
    return pkgutil.resolve_name(f"coreto.{name}")


def table(heading, rows):
    lines = [" | ".join(str(cell).replace("|", "\\|") for cell in row) for row in rows]
    rule = "|".join(["---"] * (heading.count("|") + 1))
    return "\n".join([f"| {heading} |", f"|{rule}|", *(f"| {line} |" for line in lines)]) if lines else ""


def leaves(parser, path, text):
    """Yield the words, the help and the parser of every command that does something."""
    below = [action for action in parser._actions if isinstance(action, argparse._SubParsersAction)]
    if not below:
        yield path, text, parser
    for action in below:
        for choice in action._choices_actions:
            yield from leaves(action.choices[choice.dest], f"{path} {choice.dest}", choice.help)


def flag_rows(parser):
    for action in parser._actions:
        if action.help != argparse.SUPPRESS and action.dest not in ("help", "lang"):
            value = "" if action.nargs == 0 else action.metavar or "|".join(action.choices or [action.dest.upper()])
            yield f"`{' '.join(filter(None, [*action.option_strings, value]))}`", action.help


def setting_rows(commands, every):
    users = {}
    for path, _text, parser in commands:
        for name in filter(None, map(_setting_name, parser._actions)):
            users.setdefault(name, {})[path.split()[1]] = None
    total = len({path.split()[1] for path, _text, _parser in commands})
    for name, found in sorted(users.items()):
        variable = PREFIX + name.upper().replace("-", "_")
        yield f"`{name}`", f"`{variable}`", every if len(found) == total else ", ".join(found)


def amount(name, language):
    value = named(name)
    if "BYTES" in name:
        units = ((1 << 30, "GiB"), (1 << 20, "MiB"), (10**6, "MB"), (1 << 10, "KiB"), (10**3, "kB"), (1, "B"))
        return next(f"{value // size} {unit}" for size, unit in units if value % size == 0)
    return f"{value:,}".replace(",", "." if language == "pt" else ",")


def key_rows(struct, path, language):
    for field in struct.fields:
        kinds = [kind for kind in getattr(field.type, "types", [field.type]) if type_name(kind) != "None"]
        key = path + field.encode_name
        inner, suffix = kinds[0], "."
        if hasattr(inner, "item_type") or hasattr(inner, "value_type"):
            inner, suffix = (inner.item_type, "[].") if hasattr(inner, "item_type") else (inner.value_type, ".*.")
        if isinstance(inner, msgspec.inspect.StructType):
            yield from key_rows(inner, key + suffix, language)
        else:
            default = field.default_factory() if field.default_factory is not msgspec.NODEFAULT else field.default
            written = "" if field.required else "-" if default is None else f"`{msgspec.json.encode(default).decode()}`"
            yield f"`{key}`", ", ".join(described(kind, language) for kind in kinds), written


def type_name(kind):
    return type(kind).__name__.removesuffix("Type")


def described(kind, language):
    if isinstance(kind, msgspec.inspect.Metadata):
        return described(kind.type, language)
    if isinstance(kind, msgspec.inspect.LiteralType):
        return ", ".join(f"`{value}`" for value in kind.values)
    if hasattr(kind, "item_type"):
        return f"[{described(kind.item_type, language)}]"
    if hasattr(kind, "types"):
        return ", ".join(described(inner, language) for inner in kind.types)
    name = TYPES[type_name(kind)]
    return TYPES_PT.get(name, name) if language == "pt" else name


def python_rows():
    client = coreto.client.Client
    yield call("Client", client.__init__), summary(client)
    for name, member in vars(client).items():
        if inspect.isfunction(member) and not name.startswith("_"):
            yield call(f"Client.{name}", member), summary(member)
    for name in coreto.client.__all__[1:]:
        yield f"`{name}`", summary(getattr(coreto.client, name))
    for function in (draw.draw_svg, draw.draw_text, draw.plot_svg, draw.plot_text):
        yield call(function.__name__, function), summary(function)


def call(name, function):
    words = []
    for parameter in inspect.signature(function).parameters.values():
        is_plain = isinstance(parameter.default, str | int | float | None)
        default = "" if parameter.default is parameter.empty else f"={parameter.default!r}" if is_plain else "=…"
        if parameter.kind is parameter.KEYWORD_ONLY and "*" not in words:
            words.append("*")
        words.append(("**" if parameter.kind is parameter.VAR_KEYWORD else "") + parameter.name + default)
    return f"`{name}({', '.join(word for word in words if word != 'self')})`"


def summary(thing):
    return " ".join((thing.__doc__ or "").partition("\n\n")[0].split())


if __name__ == "__main__":
    for language, path in PAGES.items():
        path.write_text(page(language), "utf-8")
