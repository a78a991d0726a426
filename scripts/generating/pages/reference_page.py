"""Writes docs/en/reference.md and docs/pt/reference.md from the code: `scripts/commands`.

Names, values and signatures are read from the code. This file contains only the text that the program itself never
prints.
"""

import argparse
import inspect
import pkgutil
from collections import Counter
from pathlib import Path

import msgspec

import coreto.client
from coreto.cli import statuses
from coreto.cli.parser import build
from coreto.cli.settings import PREFIX, _setting_name
from coreto.client import errors
from coreto.launcher.config import addresses as ports
from coreto.texts import LANGUAGES, speaking
from coreto.views.picture import draw
from tests.support.shell_commands import EXAMPLES

PAGES = {language: Path(__file__).parents[3] / f"docs/{language}/reference.md" for language in LANGUAGES}
SHARED_FROM = 2
"""A flag that this many commands have is explained once, instead of under each command."""

WORDS = {
    "head": (
        "# Reference\n\n[Em português](../pt/reference.md)\n\nThis page is generated from the code. The commands that "
        "you type at the chat prompt have [their own page](commands.md), and the [glossary](glossary.md) explains the "
        "words.",
        "# Referência\n\n[In English](../en/reference.md)\n\nEsta página é gerada a partir do código. Os comandos "
        "digitados no prompt do chat têm [uma página própria](commands.md), e o [glossário](glossary.md) explica os "
        "termos.",
    ),
    "flags": (
        "## Commands and flags\n\nFlags that several commands have in common are explained once, under [Shared "
        "flags](#shared-flags). Every command also takes `--lang pt|en` and `--help`.",
        "## Comandos e opções\n\nAs opções comuns a vários comandos são explicadas uma vez só, em [Opções "
        "comuns](#opções-comuns). Todo comando aceita também `--lang pt|en` e `--help`.",
    ),
    "example": ("Example: `coreto {typed}`", "Exemplo: `coreto {typed}`"),
    "also": ("[Shared flags](#shared-flags): {flags}.", "[Opções comuns](#opções-comuns): {flags}."),
    "shared": (
        "## Shared flags\n\nWith `--json`, each result or error is printed as one line of JSON, and the exit status "
        "stays the same.",
        "## Opções comuns\n\nCom `--json`, cada resultado ou erro sai como uma linha de JSON, e o status de saída não"
        " muda.",
    ),
    "settings": (
        "## Settings and environment\n\nYou can also set a flag in [the file `coreto.toml`](running.md#settings) or "
        "in the environment. For example, `--base-port` is the key `base-port` and the variable `CORETO_BASE_PORT`. A"
        " flag overrides the variable, and the variable overrides the file. `CORETO_CONFIG` names another settings "
        "file, and `NO_COLOR` turns colours off.\n\nAll flags follow this rule, except these:",
        "## Configurações e ambiente\n\nUma opção também pode ficar no [arquivo "
        "`coreto.toml`](running.md#configurações) ou no ambiente. Por exemplo, `--base-port` é a chave `base-port` e "
        "a variável `CORETO_BASE_PORT`. A opção digitada vale mais que a variável, e a variável, mais que o arquivo. "
        "`CORETO_CONFIG` indica outro arquivo de configuração, e `NO_COLOR` desliga as cores.\n\nTodas as opções "
        "seguem essa regra, menos estas:",
    ),
    "setting columns": ("flag | commands | exception", "opção | comandos | exceção"),
    "only typed": ("works only on the command line", "só vale na linha de comando"),
    "other variable": ("`{variable}` also sets this flag", "`{variable}` também define esta opção"),
    "statuses": ("## Exit statuses", "## Status de saída"),
    "status columns": ("status | meaning", "status | significado"),
    "ports": (
        "## Ports\n\nThese ports accept only local connections until you [open the cluster to a network](lab.md). "
        "`--base-port 5655` adds 100 to each of them.",
        "## Portas\n\nEstas portas só aceitam conexões locais até você [abrir o cluster para a rede](lab.md). "
        "`--base-port 5655` soma 100 a cada uma.",
    ),
    "port columns": ("port | who | pattern", "porta | quem | padrão"),
    "limits": (
        "## Limits\n\nA request that exceeds a limit is rejected with an error that names the limit. "
        "A frame that is too large closes its connection.",
        "## Limites\n\nUma requisição que passa de um limite é recusada, e o erro diz qual é o limite. "
        "Um frame grande demais fecha a conexão.",
    ),
    "limit columns": ("what | at most", "o quê | no máximo"),
    "files": (
        "## Files that people write\n\nAll these files are TOML. A key with `[]` belongs to a list of tables, and a "
        "type in brackets is a list. A key with an empty default is required.",
        "## Arquivos que as pessoas escrevem\n\nTodos estes arquivos são TOML. Uma chave com `[]` pertence a uma "
        "lista de tabelas, e um tipo entre colchetes é uma lista. Uma chave sem valor padrão é obrigatória.",
    ),
    "key columns": ("key | type | default", "chave | tipo | padrão"),
    "explained": ("[{page}]({page}) explains this file.", "[{page}]({page}) explica este arquivo."),
    "python": (
        "## Python\n\n`from coreto import Client, LocalCluster` ([examples](python.md)); "
        "the errors are in `coreto` too, the other classes in `coreto.client`, and the functions that draw the "
        "events of a journal in `coreto.views.picture.draw`.",
        "## Python\n\n`from coreto import Client, LocalCluster` ([exemplos](python.md)); "
        "os erros também estão em `coreto`, as outras classes em `coreto.client`, e as funções que desenham os "
        "eventos de um diário em `coreto.views.picture.draw`. As descrições vêm do código, em inglês.",
    ),
}
STATUSES = {
    statuses.DONE: ("done", "feito"),
    statuses.FAILED: ("a check failed, or a command was refused", "uma verificação falhou, ou um comando foi recusado"),
    statuses.USAGE: ("wrong usage, or a file with errors", "uso incorreto, ou um arquivo com erros"),
    statuses.UNKNOWN: ("a check reached no verdict", "uma verificação ficou sem veredito"),
    errors.UnreachableError.status: ("no connection", "sem conexão"),
    errors.TimedOutError.status: ("no reply in time", "sem resposta a tempo"),
    errors.ProtocolError.status: ("a reply that cannot be read", "uma resposta ilegível"),
    statuses.INTERNAL: ("a bug in Coreto", "um defeito do Coreto"),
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
    ([ports.JOURNAL], "collects the events of all machines for the journal",
     "reúne os eventos de todas as máquinas para o diário", "DEALER → ROUTER"),
    ([ports.VIEWS["text"]], "text view: one line for each message", "visão em texto: uma linha por mensagem",
     "XPUB → SUB"),
    ([ports.VIEWS["json"]], "JSON view (`--json-view`)", "visão em JSON (`--json-view`)", "XPUB → SUB"),
    ([ports.VIEWS["msgpack"]], "publications in MessagePack, if 5558 uses another format",
     "publicações em MessagePack, se a 5558 usa outro formato", "XPUB → SUB"),
    ([ports.PAGE], "[the web interface](page.md)", "[a interface web](page.md)", "HTTP"),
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
    ("launcher.config.addresses:SERVERS_MAX", "servers of `coreto up`", "servidores de `coreto up`"),
    ("web.hosting.process_pipes:CONNECTIONS_MAX", "connections to the web interface", "conexões com a interface web"),
    ("web.server.connection_limit:HOST_CONNECTIONS_MAX", "connections to the web interface from one remote address",
     "conexões com a interface web de um mesmo endereço remoto"),
    ("cli.settings:BYTES_MAX", "`coreto.toml`", "`coreto.toml`"),
    ("cli.clients.chat_and_bot:SCRIPT_BYTES_MAX", "a file for `--script`", "um arquivo para `--script`"),
    ("prompt.line_mode:LINE_CHARACTERS_MAX", "characters of a piped line", "caracteres de uma linha em um pipe"),
    ("launcher.config.dialects:BYTES_MAX", "a dialect", "um dialeto"),
    ("teaching.scenarios.reading:FILE_BYTES_MAX", "a scenario", "um cenário"),
    ("teaching.scenarios.model:STEPS_MAX", "steps of a scenario", "passos de um cenário"),
    ("simulator.scripts.player:SCRIPT_BYTES_MAX", "a protocol script", "um roteiro do protocolo"),
    ("journal.file:FILE_BYTES_MAX", "a journal that is written", "um diário ao ser gravado"),
    ("journal.file:LINE_BYTES_MAX", "one line of a journal", "uma linha de um diário"),
    ("projects.check.programs.check_file:BYTES_MAX", "`check.toml`", "`check.toml`"),
    ("projects.tap.files:PROTO_BYTES_MAX", "a `.proto` file", "um arquivo `.proto`"),
    ("projects.compose.references:FILE_BYTES_MAX", "a compose file or Dockerfile", "um arquivo compose ou Dockerfile"),
    ("web.teaching.own_lessons:BYTES_MAX", "a lesson", "uma aula"),
    ("exercises.student_code.source_files:FILE_BYTES_MAX", "a solution or an exercise", "uma solução ou um exercício"),
    ("exercises.student_code.source_files:NOTEBOOK_BYTES_MAX", "a notebook", "um notebook"),
    ("exercises.submissions.archives:BYTES_MAX", "the contents of a zip", "o conteúdo de um zip"),
    ("exercises.submissions.archives:ENTRIES_MAX", "files in a zip", "arquivos em um zip"),
    ("projects.check.reports.formats:WEIGHTS_BYTES_MAX", "a file for `--weights`", "um arquivo para `--weights`"),
    ("projects.check.editions:BYTES_MAX", "an edition of the assignment", "uma edição do enunciado"),
    ("projects.compose.plan:CONTAINERS_MAX", "containers of a project", "contêineres de um projeto"),
    ("projects.check.classes.decisions:BYTES_MAX", "`decisions.toml`", "`decisions.toml`"),
    ("projects.compose.folders:BYTES_MAX", "the folder of a project", "a pasta de um projeto"),
)  # fmt: skip
FILES = (
    ("teaching.scenarios.model:Scenario", "Scenario", "Cenário", "scenarios.md"),
    ("wire.dialect:Dialect", "Dialect", "Dialeto", "your-project.md"),
    ("projects.check.programs.check_file:CheckFile", "`check.toml`", "`check.toml`", "your-project.md"),
    ("projects.check.editions:Edition", "Edition", "Edição", "check-reference.md"),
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
    shared = shared_flags(commands)
    for path, text, parser in commands:
        parts += command_section(path, text, list(flag_rows(parser)), shared, words)
    parts += [words("shared"), definitions(sorted(shared))]
    parts += [words("settings"), table(words("setting columns"), irregular_settings(commands, words))]
    parts += [words("statuses"), table(words("status columns"), [(key, pick(pair)) for key, pair in STATUSES.items()])]
    rows = [(" … ".join(str(ports.BASE_PORT + port) for port in span), pick(who), how) for span, *who, how in PORTS]
    parts += [words("ports"), table(words("port columns"), rows)]
    rows = [(pick(what), amount(name, language)) for name, *what in LIMITS]
    parts += [words("limits"), table(words("limit columns"), rows), words("files")]
    for name, *title, other in FILES:
        rows = key_rows(msgspec.inspect.type_info(named(name)), "", language)
        parts += [f"### {pick(title)}", words("explained").format(page=other), table(words("key columns"), rows)]
    parts += [words("python"), definitions(python_rows())]
    return "\n\n".join(filter(None, parts)) + "\n"


def named(name):
    return pkgutil.resolve_name(f"coreto.{name}")


def table(heading, rows):
    lines = [" | ".join(str(cell).replace("|", "\\|") for cell in row) for row in rows]
    rule = "|".join(["---"] * (heading.count("|") + 1))
    return "\n".join([f"| {heading} |", f"|{rule}|", *(f"| {line} |" for line in lines)]) if lines else ""


def definitions(rows):
    return "\n".join(f"- {name}: {text}" for name, text in rows)


def leaves(parser, path, text):
    """Yield the words, the help and the parser of every command that does something."""
    below = [action for action in parser._actions if isinstance(action, argparse._SubParsersAction)]
    if not below:
        yield path, text, parser
    for action in below:
        for choice in action._choices_actions:
            yield from leaves(action.choices[choice.dest], f"{path} {choice.dest}", choice.help)


def flag_rows(parser):
    """Yield the flags in the order of `--help`."""
    for action in (action for section in parser._action_groups for action in section._group_actions):
        if action.help != argparse.SUPPRESS and action.dest not in ("help", "lang"):
            value = "" if action.nargs == 0 else action.metavar or "|".join(action.choices or [action.dest.upper()])
            yield f"`{' '.join(filter(None, [*action.option_strings, value]))}`", action.help


def shared_flags(commands):
    """Map the row of each shared flag to its name. Of a flag with several meanings, only the commonest is shared."""
    counts = Counter(row for _path, _text, parser in commands for row in flag_rows(parser))
    by_name = {}
    for (usage, text), count in counts.most_common():
        name = usage.strip("`").split()[0]
        if name.startswith("--") and count >= SHARED_FROM:
            by_name.setdefault(name, (usage, text))
    return {row: name for name, row in by_name.items()}


def command_section(path, text, rows, shared, words):
    yield f"### {path}"
    typed = EXAMPLES[path.removeprefix("coreto ")].typed
    example = "" if path == f"coreto {typed}" else words("example").format(typed=typed)
    yield f"{text[0].upper()}{text[1:]}. {example}".rstrip()
    yield definitions(row for row in rows if row not in shared)
    if names := [f"`{shared[row]}`" for row in rows if row in shared]:
        yield words("also").format(flags=", ".join(names))


def irregular_settings(commands, words):
    """Return a row for each flag that is no setting, or whose variable is not named after it."""
    users = {}
    for path, _text, parser in commands:
        for action in parser._actions:
            name = _setting_name(action)
            is_listed = action.option_strings and action.help != argparse.SUPPRESS and action.dest != "help"
            if is_listed and name.replace("-", "_") != action.dest:
                variable = PREFIX + action.dest.upper()
                exception = words("other variable").format(variable=variable) if name else words("only typed")
                users.setdefault((action.option_strings[0], exception), []).append(path.removeprefix("coreto "))
    return [(f"`{flag}`", ", ".join(paths), exception) for (flag, exception), paths in sorted(users.items())]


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
    for kind in (coreto.client.Client, coreto.client.Subscription, coreto.LocalCluster):
        is_made_by_users = kind is not coreto.client.Subscription
        yield call(kind.__name__, kind.__init__) if is_made_by_users else f"`{kind.__name__}`", summary(kind)
        for name, member in vars(kind).items():
            if inspect.isfunction(member) and not name.startswith("_"):
                yield call(f"{kind.__name__}.{name}", member), summary(member)
    for name in coreto.client.__all__:
        if name not in ("Client", "Subscription"):
            yield f"`{name}`", summary(getattr(coreto.client, name))
    for function in (draw.draw_svg, draw.draw_text, draw.plot_svg, draw.plot_text, coreto.assert_passes):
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
