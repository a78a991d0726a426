"""`coreto up`: runs a cluster and a prompt in one process. If a cluster is already running in the data folder, the
command only opens a prompt for it."""

from __future__ import annotations

import argparse
import json
import os
import sys
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, TextIO

from coreto.cli.clients.chat_and_bot import read_script
from coreto.cli.launch.dialects import chosen_dialect, dialect_flags
from coreto.cli.launch.event_log import event_log
from coreto.cli.launch.lab_options import EVERYWHERE, with_lab
from coreto.cli.launch.role_options import client_rate, cluster_folder, invitation, secret_file
from coreto.cli.operate.find_cluster import teacher_chat
from coreto.cli.printing import CountingLine, alarm, say
from coreto.cli.statuses import USAGE, CommandError
from coreto.cli.viewing.journal_output import header, journal_to
from coreto.cli.windows_console import is_alone
from coreto.client.bot import Bot
from coreto.client.chat import NetworkChat, ask_reference
from coreto.client.client import Client
from coreto.client.errors import ClientError, UnreachableError
from coreto.core.settings import Settings
from coreto.journal.file import fan_out
from coreto.journal.sink import Sink
from coreto.launcher import addresses as ports
from coreto.launcher.addresses import Addresses, Transport, next_base_port
from coreto.launcher.base import BaseCluster, Plan
from coreto.launcher.cluster import Cluster
from coreto.launcher.collector import tune_collector
from coreto.launcher.control_client import ControlClient
from coreto.launcher.folder import DataFolder
from coreto.launcher.key_file import own_secret
from coreto.launcher.nats import end_orphans
from coreto.launcher.processes import ProcessCluster
from coreto.launcher.signals import ending, install
from coreto.net.malloc_tuning import limit_arenas
from coreto.net.own_address import EVERY_INTERFACE, LOOPBACK, host_of, is_address, is_loopback
from coreto.net.sockets import AddressError
from coreto.prompt import GO_ON
from coreto.prompt.chat.saved_users import FileMemory
from coreto.teaching.monitor_runner import Watch
from coreto.texts import _

if TYPE_CHECKING:
    from coreto.page.hosting.live_page import LivePage

JOIN_SECONDS = 5.0
"""Maximum wait for a cluster that is still starting."""
NEIGHBOUR_MS = 300
"""Maximum wait for a reply from another cluster on this computer."""
BOT_RATE = 1.0
"""Messages per second from each bot."""


def run_up(options: argparse.Namespace) -> int:
    """Run the cluster until the user leaves the prompt or, without a prompt, until a signal arrives. Return the exit
    status."""
    script = read_script(options.script)
    if options.processes and options.transport == "inproc":
        raise CommandError(
            _("Processes cannot reach each other over inproc: leave out --processes, or use --transport tcp."), USAGE
        )
    if options.foreign_servers and not is_loopback(options.listen):
        message = _(
            "With --listen, only programs that have the cluster key may publish, and external servers do not have "
            "it: leave out --listen, or start `coreto reference`, `coreto proxy` and `coreto broker "
            "--foreign-servers`."
        )
        raise CommandError(message, USAGE)
    limit_arenas()
    with journal_to(options.journal, "up", older_forms=options.older_forms) as sink:
        while (status := _run(options, script, sink)) == GO_ON:
            # The cluster that this prompt had joined has stopped, and the user restarts it here.
            install()  # the program is not ending after all, so a signal must stop it again
        return status


def _new_page(options: argparse.Namespace) -> LivePage:
    from coreto.page.hosting.live_page import LivePage  # loaded only if a browser may show it

    return LivePage(options.page_host or ())


def _run(given: argparse.Namespace, script: TextIO | None, sink: Sink) -> int:
    options = with_lab(given)
    starting = CountingLine(sys.stderr)
    is_moved = not options.is_lab and _avoid_busy_ports(options)  # the other machines expect a lab's ports
    # With inproc, no other process can reach the roles.
    has_page = options.transport != "inproc" and not options.no_page and not (options.older_forms and options.no_repl)
    page = _new_page(options) if has_page else None
    sinks = [sink, event_log(options), *([page.record] if page else [])]
    cluster = _cluster(options, fan_out(*sinks), starting)
    try:
        if not cluster.take_folder():
            return _join(cluster.folder, given, script)
        try:
            starting.show(_("Starting …"))
            is_scripted = script is not None or not (options.no_repl or sys.stdin.isatty())
            cluster.start(waits_for_lab=options.ready_json or is_scripted)
        finally:
            starting.clear()
        tune_collector()
        if not is_loopback(options.listen) and not cluster.successor:
            _invite(cluster, options)
        return _serve(cluster, options, script, page, _neighbour(cluster) if is_moved else [])
    except AddressError as error:
        error.flag = "--base-port"
        raise
    finally:
        ending()
        if page:
            page.close()
        cluster.stop()


def _avoid_busy_ports(options: argparse.Namespace) -> bool:
    """If the default ports are in use, choose others; return whether that was necessary."""
    if options.no_repl or options.base_port != ports.BASE_PORT:
        return False
    if not options.ephemeral:
        folder = DataFolder(cluster_folder(options.data))
        if folder.is_in_use():
            return False  # they are in use by the cluster that this prompt is about to join
        if folder.stream.exists() and folder.take():
            end_orphans(folder.stream)
            folder.release()
    options.base_port = next_base_port(options.listen, ports.BASE_PORT)
    return bool(options.base_port != ports.BASE_PORT)


def _invite(cluster: BaseCluster, options: argparse.Namespace) -> None:
    broker = cluster.info()["broker"]
    say(_("Other machines can connect to this cluster at {broker}.", broker=broker))
    for line in invitation(host_of(broker), options.base_port):
        say(line)


def _cluster(options: argparse.Namespace, sink: Sink, starting: CountingLine) -> BaseCluster:
    watch = Watch(sink, header("up"), alarm)
    # The child processes read a language in the environment themselves.
    language = ["--lang", options.lang] if options.lang else []
    cluster: BaseCluster

    def tell(sentence: str) -> None:
        starting.clear()
        say(sentence)

    if options.processes:
        cluster = ProcessCluster(_plan(options, "tcp", tell, watch.record), language)
    else:
        cluster = Cluster(_plan(options, options.transport, tell, watch.record))
    watch.attach(cluster)
    return cluster


def _addresses(options: argparse.Namespace, transport: Transport) -> Addresses:
    host, base = options.listen, options.base_port
    has_one_network = (
        is_address(host) and not is_loopback(host) and host not in EVERY_INTERFACE and transport != "inproc"
    )
    with_loopback = has_one_network and all(ports.is_free(LOOPBACK, base + offset) for offset in ports.OFFSETS)
    return Addresses(transport, host, base, options.advertise or "", options.preferred, with_loopback)


def _plan(options: argparse.Namespace, transport: Transport, tell: Callable[[str], None], sink: Sink) -> Plan:
    return Plan(
        addresses=_addresses(options, transport),
        servers=options.servers,
        data=None if options.ephemeral else cluster_folder(options.data),
        language=options.lang or os.environ.get("CORETO_LANG") or "pt",
        say=tell,
        sink=sink,
        owner=own_secret(secret_file()),
        # At the prompt, /why needs the messages to explain an entry. A service records them once its page is open.
        detailed=options.journal is not None or not options.no_repl,
        views=("text", "json") if options.json_view else ("text",),
        dialect_flags=dialect_flags(options),
        with_foreign=options.foreign_servers,
        log=options.log,
        open_rate=client_rate(options, [EVERYWHERE]),
        seeds=options.seeds,
        settings=Settings(
            dialect=chosen_dialect(options),
            client_rate=client_rate(options, [options.listen]),
            votes_by_hand=not is_loopback(options.listen),
            older_forms=options.older_forms,
        ),
    )


def _serve(
    cluster: BaseCluster, options: argparse.Namespace, script: TextIO | None, page: LivePage | None, news: list[str]
) -> int:
    address = _open_page(page, cluster, options) if page else ""
    cluster.page_address = address
    if options.ready_json:
        print(json.dumps(cluster.info()), flush=True)
    elif address and options.no_repl and script is None:
        say(_page_line(address, options))
    bots = _start_bots(cluster, options.bots)
    try:
        if options.no_repl and script is None:
            _wait_for_signal()
        chat = teacher_chat(cluster.folder, cluster.info(), cluster.context)
        welcome = [] if options.ready_json or cluster.successor else [*news, *_welcome(cluster.info(), options)]
        if address:
            welcome.insert(-1, _page_line(address, options))
        if_empty = _(
            "There is no input, so the cluster is shutting down. Start it in a terminal, or keep it running "
            "with --no-repl."
        )
        status = _prompt(chat, options, script, welcome, cluster.folder, if_empty, is_host=not options.no_repl)
        if options.no_repl:
            _wait_for_signal()
        return status
    finally:
        for bot in bots:
            bot.stop()
        for thread in threading.enumerate():
            if thread.name.startswith("coreto-bot"):
                thread.join()


def _page_line(address: str, options: argparse.Namespace) -> str:
    """The address ends with the teacher's key. Many people may read the log of a service, so it stays out of that."""
    if options.no_repl and not (sys.stdout.isatty() and sys.stderr.isatty()):
        return _("The page is at {address}. To get the address with its key: coreto exec page",
                 address=address.partition("#")[0])  # fmt: skip
    return _("See it in your browser: {address}", address=address)


def _open_page(page: LivePage, cluster: BaseCluster, options: argparse.Namespace) -> str:
    """Return the address of the page; without a port for it, the cluster goes on and the address is empty."""
    try:
        address = page.open(cluster, cluster.addresses, own_secret(secret_file()), say)
    except OSError as error:
        say(_("The page cannot be opened at {host} ({reason}).", host=options.listen, reason=error.strerror or error))
        return ""
    if options.open_page or (is_alone() and not options.no_repl):
        page.show()
    return address


def _join(folder: DataFolder, options: argparse.Namespace, script: TextIO | None) -> int:
    try:
        found = ControlClient(folder.control).wait_info(JOIN_SECONDS, is_ready=options.ready_json)
    except UnreachableError:
        raise CommandError(
            _(
                "Another program is using the folder {folder} and does not answer: stop it, or choose another folder "
                "with --data.",
                folder=folder.path,
            )
        ) from None
    if options.ready_json:
        print(json.dumps(found), flush=True)
    if options.no_repl:
        raise CommandError(_("The cluster at {broker} is already using this folder.", broker=found["broker"]))
    chat = teacher_chat(folder, found)
    guest = _(
        "A running cluster is already using this folder: this prompt joins it, and the cluster keeps running when "
        "you leave."
    )
    page = [_("See it in your browser: {address}", address=found["page"])] if found.get("page") else []
    welcome = [guest, *page, _begin(found)]
    if options.base_port == ports.BASE_PORT and found["broker"].startswith("tcp://"):
        options.base_port = int(found["broker"].rpartition(":")[2])  # after /up, the clients find the cluster again
    if_empty = _("There is no input, so this prompt is closing. The cluster keeps running.")
    return _prompt(chat, options, script, welcome, folder, if_empty)


def _prompt(
    chat: NetworkChat,
    options: argparse.Namespace,
    script: TextIO | None,
    welcome: list[str],
    folder: DataFolder,
    if_empty: str,
    *,
    is_host: bool = False,
) -> int:
    from coreto.prompt.run import run_prompt  # a cluster without a prompt starts faster

    return run_prompt(
        chat,
        stdin=sys.stdin,
        stdout=sys.stdout,
        stderr=sys.stderr,
        user=options.user,
        channel=options.channel,
        memory=FileMemory(folder.people),
        script=script,
        welcome=welcome,
        history_file=folder.prompt_history,
        no_color=bool(os.environ.get("NO_COLOR")),
        is_plain=options.plain,
        as_data=options.json,
        control=ControlClient(folder.control),
        is_host=is_host,
        if_empty=if_empty,
    )


def _welcome(info: dict[str, Any], options: argparse.Namespace) -> list[str]:
    names = ", ".join(server["name"] for server in info["servers"])
    here = _("Running in this terminal: reference, broker, proxy, servers {names}.", names=names)
    apart = _("Running as separate processes: reference, broker, proxy, servers {names}.", names=names)
    kept = _("Clients connect to {broker}; data is kept in {data}.", **info)
    deleted = _("Clients connect to {broker}; data is deleted at the end, from {data}.", **info)
    return [apart if options.processes else here, deleted if options.ephemeral else kept, _begin(info)]


def _begin(info: dict[str, Any]) -> str:
    server = info["servers"][-1]["name"]
    return _("Break something: /kill {server}. More to try: /learn. Commands: /help. Leave: /quit.", server=server)


def _neighbour(cluster: BaseCluster) -> list[str]:
    usual = f"tcp://{LOOPBACK}:{ports.BASE_PORT + ports.REFERENCE}"
    try:
        ask_reference(cluster.context, usual, "list", patience_ms=NEIGHBOUR_MS)
    except ClientError:
        return []
    return [
        _(
            "Another cluster is already running on this machine, and `coreto chat` joins that one. The cluster "
            "that you have just started is separate."
        )
    ]


def _start_bots(cluster: BaseCluster, count: int) -> list[Bot]:
    bots = []
    for number in range(1, count + 1):
        client = Client(cluster.broker, context=cluster.context)
        bot = Bot(client, f"bot{number}", BOT_RATE, None)
        threading.Thread(target=_run_bot, args=(bot, client), name=f"coreto-bot{number}", daemon=True).start()
        bots.append(bot)
    return bots


def _run_bot(bot: Bot, client: Client) -> None:
    try:
        bot.run()
    except ClientError as error:
        say(_("{name} stopped: {reason}", name=bot.name, reason=error))
    finally:
        client.close()


def _wait_for_signal() -> None:
    """Wait for a signal. Wake up every second, because some systems do not deliver signals during a wait."""
    while True:
        threading.Event().wait(1.0)
