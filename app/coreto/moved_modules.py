"""The modules, classes and functions of earlier releases that have moved, or have another name today.

Importing a former path or name gives the same object as today's, so classes and state exist once. The former names
stand only here, so that the rest of the code has one name for each thing.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from importlib.abc import Loader

MOVED = {
    "capture": "tools.capture",
    "capture.findings.watch": "tools.capture.findings.dispatcher",
    "capture.latest": "tools.capture.recent_events",
    "capture.meaning.kinds": "tools.capture.meaning.message_kinds",
    "capture.posts": "tools.capture.chat_message_paths",
    "check": "tools.check",
    "check.classes.folder": "tools.check.classes.class_check",
    "check.exchange": "tools.check.program_record",
    "check.programs.asker": "tools.check.programs.request_sender",
    "check.programs.caller": "tools.check.programs.server_calls",
    "check.programs.client_course": "tools.check.programs.client_steps",
    "check.programs.course": "tools.check.programs.steps",
    "check.programs.enclosure": "tools.check.programs.sandbox",
    "check.programs.pace": "tools.check.programs.cpu_deadlines",
    "check.programs.reference_course": "tools.check.programs.reference_steps",
    "check.programs.server_course": "tools.check.programs.server_steps",
    "check.programs.server_group": "tools.check.programs.server_group_steps",
    "check.programs.surroundings": "tools.check.programs.stand_ins",
    "check.programs.typist": "tools.check.programs.typed_answers",
    "check.system.course": "tools.check.system.steps",
    "check.system.disks": "tools.check.system.file_search",
    "check.system.holdings": "tools.check.system.stored_data",
    "check.system.live": "tools.check.system.engine_run",
    "check.system.marks": "tools.check.system.marked_requests",
    "check.system.printing": "tools.check.system.printed_messages",
    "check.system.visitor": "tools.check.system.step_actions",
    "cli.admin": "cli.operate.admin",
    "cli.bench": "cli.clients.bench",
    "cli.check": "cli.tools.check_program",
    "cli.check_by_hand": "cli.tools.check_by_hand",
    "cli.check_class": "cli.tools.check_class",
    "cli.completion": "cli.about.shell_completion",
    "cli.console": "cli.windows_console",
    "cli.control": "cli.operate.control",
    "cli.data": "cli.operate.backup_and_recovery",
    "cli.dialects": "cli.launch.dialects",
    "cli.doctor": "cli.about.doctor",
    "cli.erase": "cli.operate.erase",
    "cli.event_log": "cli.launch.event_log",
    "cli.finding": "cli.operate.find_cluster",
    "cli.guide": "cli.about.guide",
    "cli.help": "cli.about.help",
    "cli.journals": "cli.viewing.journal_output",
    "cli.kinds": "cli.argument_types",
    "cli.lab_options": "cli.launch.lab_options",
    "cli.learn": "cli.teaching.learn",
    "cli.members": "cli.operate.members",
    "cli.open_page": "cli.viewing.open_page",
    "cli.overview": "cli.about.short_help",
    "cli.pictures": "cli.viewing.diagram_plot_export",
    "cli.places": "cli.launch.role_options",
    "cli.play": "cli.teaching.play",
    "cli.pubsub": "cli.clients.pubsub",
    "cli.roles": "cli.launch.roles",
    "cli.running": "cli.launch.role_program",
    "cli.scenario": "cli.teaching.scenario",
    "cli.selftest": "cli.about.selftest",
    "cli.simulate": "cli.teaching.simulate",
    "cli.talk": "cli.clients.chat_and_bot",
    "cli.tap": "cli.tools.tap",
    "cli.tap_project": "cli.tools.tap_project",
    "cli.tap_summary": "cli.tools.tap_summary",
    "cli.tour": "cli.teaching.tour",
    "cli.up": "cli.launch.up",
    "cli.version": "cli.about.version",
    "client.codes": "client.name_codes",
    "client.direct": "client.direct_requests",
    "client.lines": "client.connections",
    "client.listed": "client.reference_list",
    "client.places": "client.conversations",
    "client.statuses": "client.coordinator_search",
    "client.survey": "client.cluster_state",
    "compose": "tools.compose",
    "compose.gauges": "tools.compose.engine_clock_and_disk",
    "compose.helper": "tools.compose.helper_image",
    "compose.links": "tools.compose.link_faults",
    "compose.recipes": "tools.compose.build_commands",
    "compose.refusals": "tools.compose.safety_checks",
    "compose.traits": "tools.compose.engine_traits",
    "core.consensus.tenure": "core.consensus.replication",
    "faults.in_force": "faults.active",
    "journal.elections": "journal.election_events",
    "journal.entries": "journal.entry_lookup",
    "journal.finding_words": "journal.finding_sentences",
    "journal.pages": "journal.message_buffer",
    "journal.routine": "journal.routine_packing",
    "journal.stored": "journal.events_on_disk",
    "journal.tapped": "journal.tapped_events",
    "journal.tapped_words": "journal.tapped_sentences",
    "journal.traffic": "journal.traffic_events",
    "journal.words": "journal.event_sentences",
    "lab": "teaching",
    "lab.bench": "benchmark",
    "lab.bench.course": "benchmark.runs",
    "lab.cards": "teaching.lesson_file",
    "lab.casting": "teaching.lesson_roles",
    "lab.former_paths": "teaching.former_manual_paths",
    "lab.guide": "teaching.manual",
    "lab.path": "teaching.learning_path",
    "lab.picture": "views.picture",
    "lab.tour.course": "teaching.tour.chapters",
    "lab.watch": "teaching.monitor_runner",
    "launcher.addresses": "launcher.config.addresses",
    "launcher.arrangement": "launcher.data.lab_state",
    "launcher.base": "launcher.cluster",
    "launcher.called": "launcher.program.program_name",
    "launcher.child": "launcher.supervision.child",
    "launcher.cluster_events": "launcher.monitoring.cluster_events",
    "launcher.cluster_roles": "launcher.config.cluster_roles",
    "launcher.collector": "launcher.program.gc_tuning",
    "launcher.control": "launcher.admin.control",
    "launcher.control_client": "launcher.admin.control_client",
    "launcher.description": "launcher.config.description",
    "launcher.dialects": "launcher.config.dialects",
    "launcher.erasing": "launcher.offline.erase",
    "launcher.first_machine": "launcher.lab.first_machine",
    "launcher.folder": "launcher.data.folder",
    "launcher.folder_contents": "launcher.data.folder_contents",
    "launcher.following": "launcher.lab.following",
    "launcher.host_monitor": "launcher.monitoring.host_monitor",
    "launcher.injector": "launcher.admin.injector",
    "launcher.joined": "launcher.lab.joined",
    "launcher.key_file": "launcher.data.key_file",
    "launcher.lab_state": "launcher.data.lab_state",
    "launcher.moving": "launcher.offline.move_log",
    "launcher.nats": "launcher.jetstream.nats",
    "launcher.nats_server": "launcher.jetstream.nats_server",
    "launcher.notices": "launcher.monitoring.notices",
    "launcher.opening": "launcher.lab.opening",
    "launcher.other_machines": "launcher.lab.other_machines",
    "launcher.own_network": "launcher.lab.own_network",
    "launcher.own_servers": "launcher.data.own_servers",
    "launcher.process_runner": "launcher.supervision.process_runner",
    "launcher.processes": "launcher.supervision.process_runner",
    "launcher.program_name": "launcher.program.program_name",
    "launcher.readiness": "launcher.supervision.readiness",
    "launcher.reporting": "launcher.lab.reporting",
    "launcher.requests": "launcher.admin.requests",
    "launcher.restarts": "launcher.supervision.restarts",
    "launcher.resting_servers": "launcher.lab.resting_servers",
    "launcher.role_builder": "launcher.supervision.role_builder",
    "launcher.role_config": "launcher.config.role_config",
    "launcher.runner": "launcher.supervision.runner",
    "launcher.server_messages": "launcher.monitoring.server_messages",
    "launcher.signals": "launcher.program.signals",
    "launcher.spawn": "launcher.supervision.spawn",
    "launcher.start_decision": "launcher.data.start_decision",
    "launcher.stream_troubles": "launcher.jetstream.stream_troubles",
    "launcher.supervisor": "launcher.supervision.supervisor",
    "launcher.surroundings": "launcher.monitoring.host_monitor",
    "launcher.taking_over": "launcher.lab.taking_over",
    "launcher.thread_runner": "launcher.supervision.thread_runner",
    "launcher.unpacked": "launcher.program.unpacked",
    "launcher.upgrading": "launcher.offline.upgrade",
    "machines": "core",
    "machines.broker.foreign": "core.broker.external_servers",
    "machines.chat.answers": "core.chat.replies",
    "machines.chat.owners": "core.chat.protected_names",
    "machines.client.entrances": "core.client.endpoint_choice",
    "machines.clock": "core.application_clock",
    "machines.consensus.birth": "core.consensus.bootstrap",
    "machines.ports": "core.interfaces",
    "machines.server.contact": "core.server.heartbeats",
    "machines.server.decisions": "core.server.teacher_decisions",
    "machines.server.doubts": "core.server.uncertain_writes",
    "machines.server.inquiries": "core.server.admin_requests",
    "machines.server.snapshots": "core.server.state_reports",
    "machines.server.writer": "core.server.disk_writer",
    "net.doorkeeper": "net.connection_limiter",
    "net.entrances": "net.port_pair",
    "net.files": "net.open_file_limit",
    "net.frames": "net.request_frames",
    "net.machines": "net.client_hosts",
    "net.memory": "net.malloc_tuning",
    "net.orders": "net.role_commands",
    "net.reach": "net.own_address",
    "net.room_address": "net.advertised_address",
    "output.data": "output.json_data",
    "output.examined": "tools.capture.coverage_sentences",
    "output.folding": "output.line_wrapping",
    "output.moments": "output.dates",
    "output.visible": "output.control_characters",
    "page.browser": "page.web.open_browser",
    "page.bundle": "page.web.bundle",
    "page.chapters": "page.timeline.chapters",
    "page.chat.desk": "page.chat.routes",
    "page.chat.journey": "page.chat.message_path",
    "page.chat.lobby": "page.chat.shared_state",
    "page.chat.seats": "page.chat.tab_connections",
    "page.classroom": "page.teaching.classroom",
    "page.connections": "page.web.connection_limit",
    "page.drawing": "page.timeline.diagrams",
    "page.feed": "page.timeline.feed",
    "page.frames": "page.timeline.frames",
    "page.gate": "page.web.request_filter",
    "page.grading": "page.tools.grading",
    "page.grading_views": "page.tools.grading_views",
    "page.invitation": "page.web.invitation",
    "page.keys": "page.web.access_keys",
    "page.lesson_fit": "page.teaching.lesson_fit",
    "page.lessons": "page.teaching.protocol_scripts",
    "page.link": "page.hosting.process_pipes",
    "page.live": "page.hosting.live_page",
    "page.own_lessons": "page.teaching.own_lessons",
    "page.past": "page.timeline.message_archive",
    "page.people": "page.web.prompt_route",
    "page.process": "page.hosting.server_process",
    "page.project": "page.tools.project_page",
    "page.reading": "page.teaching.guide_text",
    "page.recording": "page.hosting.journal_page",
    "page.replay": "page.timeline.replay",
    "page.routes": "page.web.routes",
    "page.scenarios": "page.teaching.scenarios",
    "page.server": "page.web.server",
    "page.shown": "page.web.view_routes",
    "page.snapshots": "page.timeline.server_states",
    "page.static": "page.web.static_files",
    "page.stories": "page.timeline.election_explanations",
    "page.streams": "page.web.streams",
    "page.tapped": "page.tools.tapped_details",
    "page.votes": "page.teaching.votes",
    "prompt.after_login": "prompt.chat.after_login",
    "prompt.arrivals": "prompt.chat.incoming_messages",
    "prompt.cluster_tables": "prompt.cluster.tables",
    "prompt.cluster_view": "prompt.cluster.state",
    "prompt.command": "prompt.interpreter.command_definition",
    "prompt.commands.lab": "prompt.commands.faults_and_learning",
    "prompt.commands.more": "prompt.commands.chat_extras",
    "prompt.commands.teach": "prompt.commands.teacher",
    "prompt.completion": "prompt.interpreter.completion",
    "prompt.drawn": "prompt.cluster.diagram_events",
    "prompt.entering": "prompt.chat.open_conversation",
    "prompt.execute": "prompt.interpreter.execute",
    "prompt.exports": "prompt.chat.export_formats",
    "prompt.files": "prompt.written_files",
    "prompt.hangup": "launcher.program.standard_streams",
    "prompt.health": "prompt.cluster.health",
    "prompt.invitation": "prompt.cluster.invitation",
    "prompt.keys": "prompt.screen.key_bindings",
    "prompt.lanes": "prompt.interpreter.execution_lanes",
    "prompt.lesson": "prompt.cluster.scenario_player",
    "prompt.lines": "prompt.screen.line_mode",
    "prompt.memory": "prompt.chat.saved_users",
    "prompt.messages": "prompt.chat.history",
    "prompt.name_dialogue": "prompt.names.dialogue",
    "prompt.near": "prompt.interpreter.name_suggestions",
    "prompt.notices": "prompt.cluster.notices",
    "prompt.own": "prompt.chat.own_messages",
    "prompt.parse": "prompt.interpreter.parse",
    "prompt.people": "prompt.chat.active_users",
    "prompt.places": "prompt.chat.unread_counts",
    "prompt.ports": "prompt.interfaces",
    "prompt.printed": "prompt.screen.captured_output",
    "prompt.project": "prompt.tap.project_commands",
    "prompt.project_prompt": "prompt.tap.project_prompt",
    "prompt.protecting": "prompt.names.protection",
    "prompt.screen.closed_terminal": "launcher.program.standard_streams",
    "prompt.screen_reader": "prompt.screen.screen_reader",
    "prompt.sharing": "prompt.chat.read_position_sync",
    "prompt.status_line": "prompt.screen.status_line",
    "prompt.terminal": "prompt.screen.terminal",
    "roles.foreign_servers": "roles.external_servers",
    "roles.listeners": "roles.subscriptions",
    "roles.phases": "roles.server_phases",
    "roles.server_clients": "roles.server_client_port",
    "roles.server_lines": "roles.server_sockets",
    "roles.sources": "roles.request_sources",
    "roles.strangers": "roles.external_peers",
    "roles.stream": "roles.nats_stream",
    "roles.stream_api": "roles.nats_api",
    "roles.stream_tools": "roles.nats_offline",
    "simulator.lessons": "simulator.script_player",
    "simulator.lines": "simulator.client_connections",
    "simulator.names": "simulator.name_rivals",
    "simulator.profile": "simulator.fault_profile",
    "simulator.seeded": "simulator.random_cluster",
    "simulator.without": "simulator.removed_rules",
    "simulator.world": "simulator.virtual_time",
    "texts.sentences": "texts.error_sentences",
    "texts.written": "texts.user_text",
    "views.picture.choice": "views.picture.event_selection",
    "views.picture.history": "views.picture.causal_order",
    "views.picture.place": "views.picture.coordinates",
    "views.report": "views.experiment_report",
    "views.wording": "views.event_descriptions",
    "wire.backend": "wire.broker_messages",
    "wire.entrances": "wire.server_list",
    "wire.head": "wire.message_head",
    "wire.stamps": "wire.timestamps",
    "wire.typed": "wire.fast_requests",
}
"""Today's path for a former one, both below `coreto`. A package's entry covers its modules without an entry."""

RENAMED = {
    "benchmark.runs": {"Course": "Benchmark"},
    "client.connections": {"Stopwatch": "RoundTripTimer"},
    "client.reference_list": {"Listed": "ListedServer"},
    "client.refusals": {
        "explained": "translated_refusal",
        "in_own_language": "with_translated_note",
        "sentence_of": "error_text_of",
    },
    "core.broker.external_servers": {
        "ForeignDispatch": "ExternalDispatch",
        "SendForeign": "SendExternal",
        "Waiting": "ExternalRequest",
    },
    "core.broker.served_cluster": {"Waiting": "WaitingCluster"},
    "core.chat.channels": {"Identity": "ChannelIdentity"},
    "core.chat.moderation": {
        "decide": "rows_for_decision",
        "decide_author": "row_for_muted_author",
        "in_force": "current_decisions",
        "shown_text": "visible_text",
    },
    "core.chat.reads": {"about_decision": "decision_details", "about_user": "user_details"},
    "core.chat.word_index": {"Text": "SearchableText", "text_of": "searchable_text"},
    "core.client.endpoint_choice": {"Entrances": "EndpointChoice", "Greeting": "Probe"},
    "core.client.session": {"Call": "OpenRequest", "Ended": "RequestResult"},
    "core.consensus.audit": {"Audit": "StateHashes"},
    "core.consensus.bootstrap": {
        "Genesis": "ClusterBootstrap",
        "Introduction": "MemberAnnouncement",
        "Newcomer": "ClusterDiscovery",
        "is_member": "_is_voter_row",
        "name_cluster": "cluster_id_of",
    },
    "core.consensus.handover": {"Asker": "HandoverTarget", "Giver": "HandoverSource"},
    "core.consensus.log": {"MachineLog": "ReplicatedLog"},
    "core.consensus.outbox": {"Identity": "ServerIdentity"},
    "core.consensus.peer_memory": {
        "Introduction": "HelloHandshake",
        "Remembered": "PeerDiskState",
        "is_memory": "is_peer_memory_key",
    },
    "core.consensus.replication": {"Tenure": "CoordinatorState"},
    "core.consensus.stream": {"StreamTenure": "StreamCoordinatorState"},
    "core.consensus.timeouts": {"Timeouts": "TimeoutBackoff"},
    "core.effects": {"Mend": "RepairWrite", "discarding_tables": "persist_discarding_tables"},
    "core.interfaces": {"Damaged": "DamagedRange"},
    "core.proxy.connection_limits": {"Audience": "SubscriptionCounter"},
    "core.proxy.view": {"Follow": "ForwardSubscription", "Forward": "SendToSubscribers"},
    "core.reference.registry": {"Registered": "RegisteredServer"},
    "core.server.admin_requests": {"Inquiries": "AdminRequests"},
    "core.server.disk_writer": {"Writer": "DiskWriter"},
    "core.server.heartbeats": {"Contact": "Heartbeats"},
    "core.server.node": {"Stored": "StoredState"},
    "core.server.requests": {"Open": "PendingRequest", "Requests": "RequestTable", "State": "RequestState"},
    "core.server.state_reports": {"Snapshots": "StateReports"},
    "core.server.teacher_decisions": {"Decisions": "TeacherDecisions"},
    "core.server.uncertain_writes": {"Doubts": "UncertainWrites"},
    "core.take_over": {"Call": "CallServer", "Follower": "FirstMachineFollower", "Store": "StoreFirstMachine"},
    "faults.active": {"tell": "describe_active_faults"},
    "faults.fault": {"Request": "ControlRequest"},
    "faults.links": {"Fate": "Delivery", "kinds": "message_kinds"},
    "faults.roles": {
        "Disk": "FaultyDisk",
        "Lives": "RoleControl",
        "Reader": "ArgumentParser",
        "Server": "FaultyServer",
    },
    "journal.event": {"life_of": "incarnation_of"},
    "launcher.admin.control_client": {"FarJournal": "RemoteJournalClient"},
    "launcher.admin.requests": {
        "Open": "OpenToNetwork",
        "RefusalError": "RequestRefusedError",
        "Room": "NetworkAccess",
    },
    "launcher.cluster": {"Outputs": "ClusterOutputs", "Page": "ClusterPage"},
    "launcher.config.description": {"LabPart": "LabMembership"},
    "launcher.config.role_config": {"orders_between": "commands_between"},
    "launcher.data.folder": {"used_on": "in_use_elsewhere_message"},
    "launcher.data.key_file": {"exposure": "key_exposure_warning"},
    "launcher.data.lab_state": {"Arrangement": "LabState"},
    "launcher.data.start_decision": {
        "Found": "CreateCluster",
        "FoundFromCopy": "CreateFromCopy",
        "Join": "JoinCluster",
        "Refuse": "RefuseStart",
        "Resume": "ResumeServers",
    },
    "launcher.lab.first_machine": {"Caller": "LabServerCaller"},
    "launcher.lab.following": {"Following": "FollowerDriver"},
    "launcher.lab.joined": {"JoinedServer": "JoinedServerHandle", "Listener": "ReportListener"},
    "launcher.lab.opening": {"Opening": "ClaimantDriver"},
    "launcher.lab.reporting": {"OtherClock": "RemoteClock"},
    "launcher.monitoring.host_monitor": {"Surroundings": "HostMonitor"},
    "launcher.monitoring.notices": {"awaiting": "awaited_voters_notice", "replaced_by": "replaced_notice"},
    "launcher.offline.backup": {"Copied": "BackedUpServer"},
    "launcher.offline.locked_folder": {
        "nothing_usable": "no_usable_server_error",
        "servers_running": "servers_running_error",
        "surveys": "survey_servers",
    },
    "launcher.program.gc_tuning": {"tune_collector": "tune_garbage_collector"},
    "launcher.program.signals": {"ending": "stop_interrupting"},
    "launcher.program.stop_request": {"Flag": "StoppableEvent"},
    "launcher.program.unpacked": {"settle": "manage_unpacked_folder"},
    "launcher.supervision.child": {"Steering": "ParentPipes", "tell_parent": "report_start_error"},
    "launcher.supervision.runner": {"Ending": "RoleExit", "not_ready": "not_ready_message"},
    "launcher.supervision.spawn": {"apart": "detached_options"},
    "net.client_hosts": {"Machines": "ClientHosts"},
    "net.connection_limiter": {"Doorkeeper": "ConnectionLimiter", "usual_limits": "default_limits"},
    "net.nats_address": {"shown": "without_logins"},
    "net.port_pair": {"bind_entrances": "bind_port_pair"},
    "net.role_commands": {
        "Back": "RoleRestarted",
        "Confirmed": "ReportConfirmed",
        "Gone": "RoleStopped",
        "Moved": "HostChanged",
    },
    "net.security": {"Gatekeeper": "ZapHandler", "ask_for": "require_key", "show": "present_key"},
    "net.sockets": {"bind_soon": "bind_with_retries"},
    "output.markdown": {"hanging": "hanging_indent", "readable": "markdown_lines"},
    "output.render": {
        "Days": "DateSeparator",
        "View": "DisplayOptions",
        "paint_spoken": "paint_message",
        "render_spoken": "render_message",
    },
    "output.results": {"Spoken": "ChatMessage"},
    "output.tables": {"folded": "wrap_text", "spoken_lines": "screen_reader_lines"},
    "page.teaching.protocol_scripts": {"Lessons": "ProtocolScripts"},
    "page.timeline.election_explanations": {"Stories": "ElectionExplanations"},
    "page.timeline.message_archive": {"Past": "MessageArchive"},
    "page.timeline.server_states": {"Snapshots": "ServerStates"},
    "page.web.prompt_route": {"People": "TabPrompts"},
    "page.web.view_routes": {"Shown": "ViewRoutes"},
    "prompt.chat.active_users": {"People": "ActiveUsers"},
    "prompt.cluster.scenario_player": {"Lesson": "ScenarioPlayer"},
    "prompt.screen.captured_output": {"Printed": "CapturedOutput"},
    "roles.external_peers": {"Strangers": "ExternalPeers"},
    "roles.external_servers": {"ForeignServers": "ExternalServers"},
    "roles.nats_api": {
        "Errors": "LatestError",
        "name_of": "stream_name",
        "not_answered": "explain_failed_request",
        "not_connected": "explain_no_connection",
        "refused": "explain_refusal",
    },
    "roles.nats_offline": {"Patience": "RetryLimits"},
    "roles.nats_stream": {"Troubles": "ProblemFilter"},
    "roles.proxy": {"Entrance": "TcpRelay", "Reporter": "PublicationReporter"},
    "roles.server_sockets": {"ServerLines": "ServerSockets"},
    "roles.subscriptions": {"Listeners": "Subscriptions"},
    "simulator.script_player": {"Lesson": "ScriptPlayer"},
    "simulator.script_stage": {"Life": "IncarnationRandom"},
    "store.copies": {"Survey": "FileSummary", "survey": "summarize_file"},
    "store.damage": {"Place": "Boundary"},
    "store.server": {"Birth": "BootstrapRecord", "read_birth": "read_bootstrap_record"},
    "tools.check.programs.client_steps": {"ClientCourse": "ClientSteps"},
    "tools.check.programs.reference_steps": {"ReferenceCourse": "ReferenceSteps"},
    "tools.check.programs.server_group_steps": {"GroupCourse": "GroupSteps"},
    "tools.check.programs.server_steps": {"ServerCourse": "ServerSteps"},
    "tools.check.system.steps": {"Course": "SystemSteps"},
    "views.event_descriptions": {"cargo_of": "message_label", "say": "describe_event"},
    "views.monitor": {"RisingRule": "MonotonicClockRule", "Rule": "Invariant", "violated": "make_violation"},
    "views.picture.causal_order": {"counted_by_the_book": "with_textbook_clocks"},
    "views.picture.coordinates": {"place": "place_diagram", "place_chips": "place_arrow_labels"},
    "views.picture.event_selection": {
        "Chosen": "Selection",
        "around": "window_around",
        "choose": "select_events",
        "counted": "count_by_kind",
        "election_story": "election_event_ids",
        "entries_story": "entry_event_ids",
        "heartbeats": "heartbeat_positions",
        "latest": "window_of_last_events",
        "published": "publication_indexes",
        "sort_of": "category_of",
        "usual": "default_window",
        "whole": "whole_window",
    },
    "views.picture.faults": {"Fault": "FaultPeriod", "grouped": "group_by_command", "words_of": "describe_group"},
    "views.picture.layout": {"Placed": "PlacedEvent"},
    "views.picture.plot": {"write_sparks": "write_sparklines"},
    "views.picture.series": {"Mark": "PlotMark"},
    "views.picture.svg": {"Area": "Rectangle", "Spot": "Circle", "meet": "boxes_overlap"},
    "views.tapped": {"legend": "inference_legend", "sort_of_message": "category_of_tapped_message"},
    "views.why": {"Election": "ElectionExplanation", "same_number": "explain_equal_epoch_numbers"},
    "wire.broker_messages": {"Open": "RegisterSession", "Opened": "SessionRegistered"},
    "wire.log": {"BrokerKey": "RequestKey", "majority": "is_majority"},
    "wire.peer": {
        "Ack": "AppendAccepted",
        "Call": "PreVote",
        "CallAnswer": "PreVoteReply",
        "ClockAsk": "ClockRequest",
        "ClockTell": "ClockReply",
        "HandoverAsk": "HandoverRequest",
        "HandoverNow": "TimeoutNow",
        "HelloAnswer": "HelloReply",
        "JoinElsewhere": "JoinRedirect",
        "MendAsk": "RepairRequest",
        "MendGive": "RepairReply",
        "Mismatch": "AppendRejected",
        "Refuse": "StaleEpoch",
        "Result": "ForwardReply",
        "SnapshotAsk": "SnapshotRequest",
    },
}
"""For today's path of a module: the names that it has lost, and today's. One in another module is `path:name`."""


def current_path(former: str) -> str:
    """Return today's path of a module below `coreto`, such as `core.lamport` for `machines.lamport`."""
    parts = former.split(".")
    for length in range(len(parts), 0, -1):
        if moved := MOVED.get(".".join(parts[:length])):
            return current_path(".".join([moved, *parts[length:]]))  # it may have moved again
    return former


def current_name(path: str, former_name: str) -> tuple[str, str]:
    """Return today's module and name of a class or function that was in the module that is `path` today."""
    target = RENAMED.get(path, {}).get(former_name, former_name)
    other_path, _colon, name = target.rpartition(":")
    return other_path or path, name


class FormerPaths:
    """A finder for `sys.meta_path`, and the loader of former paths.

    It must come before Python's own finder, which would load `coreto.machines.lamport` a second time from `core`.
    """

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package, _dot, requested_path = name.partition(".")
        if package != "coreto":
            return None
        if requested_path in RENAMED:
            return self._spec_with_former_names(name, path, target)
        todays_path = current_path(requested_path)
        if todays_path == requested_path:
            return None
        from importlib.util import find_spec

        if find_spec(f"coreto.{todays_path}") is None:
            return None
        return ModuleSpec(name, self)  # type: ignore[arg-type]  # importing `importlib.abc.Loader` would slow every start

    def _spec_with_former_names(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None
    ) -> ModuleSpec | None:
        """Ask the other finders for the module, since a packaged program has its own, and wrap their loader."""
        for finder in sys.meta_path:
            if isinstance(finder, FormerPaths) or not hasattr(finder, "find_spec"):
                continue
            spec = finder.find_spec(name, path, target)
            if spec is not None and spec.loader is not None:
                spec.loader = _FormerNamesLoader(spec.loader)  # type: ignore[assignment]  # as above
                return spec
        return None

    def create_module(self, spec: ModuleSpec) -> None:
        """Let Python create a placeholder, which `exec_module` replaces."""

    def exec_module(self, module: ModuleType) -> None:
        former_path = module.__name__.removeprefix("coreto.")
        sys.modules[module.__name__] = importlib.import_module(f"coreto.{current_path(former_path)}")


class _FormerNamesLoader:
    """Loads a module with its usual loader, and gives it a `__getattr__` (PEP 562) that knows its former names."""

    def __init__(self, loader: Loader) -> None:
        self._loader = loader

    def __getattr__(self, name: str) -> object:
        """Offer the usual loader's other methods, such as `get_code` for `python -m`."""
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        module.__loader__ = module.__spec__.loader = self._loader
        self._loader.exec_module(module)
        vars(module)["__getattr__"] = _lookup_of_former_names(module)


def _lookup_of_former_names(module: ModuleType) -> Callable[[str], object]:
    path = module.__name__.removeprefix("coreto.")
    own_lookup = vars(module).get("__getattr__")

    def lookup(name: str) -> object:
        if name in RENAMED[path]:
            todays_path, todays_name = current_name(path, name)
            return getattr(importlib.import_module(f"coreto.{todays_path}"), todays_name)
        if own_lookup is not None:
            return own_lookup(name)
        raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")

    return lookup
