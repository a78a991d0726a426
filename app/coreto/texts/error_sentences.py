"""The English sentence for each error code of the protocol, and for each reason why a role halts.

Other code refers to a sentence by its key here, which it calls a `rule` or a `code`. `Sentence` and
`Catalogue.sentence` translate it, and fill in its placeholders. Each error says what is wrong and how to fix it. A few
entries are not errors but notices in the chat or parts of other sentences.
"""

from coreto.texts.marker import N_

SENTENCES = {
    # The request as a whole
    "not_readable": N_("The request could not be read: send one MessagePack or JSON map with 'service' and 'data'."),
    "too_deep": N_("The request is nested too deeply: use at most {limit} levels of maps and lists."),
    "no_service": N_("The request does not name a service: put the name (for example: 'login') under 'service'."),
    "unknown_service": N_(
        "There is no service '{service}'. Try login, users, channel, channels, publish, message or history."
    ),
    "data_missing": N_("The request has no data: put a map with the fields of the service under 'data'."),
    "parts_many": N_("The request has too many frames: send at most {limit}."),
    "bad_id": N_("The request id is not valid: send at most {limit} visible characters, or no id."),
    "bad_level": N_("Unknown read level: use 'local', 'session' or 'linear'."),
    "bad_number": N_(
        "The value of '{key}' is not valid: times must be in seconds, and counts must be whole numbers, zero or "
        "greater."
    ),
    "history_others": N_(
        "The value of 'others' is not valid: send a list of at most {limit} maps, each with a 'channel'."
    ),
    "history_which": N_(
        "It is not clear which history you want: send 'channel' for a channel, 'user' for direct messages, "
        "or 'user' and 'peer' for a conversation."
    ),
    "read_only": N_(
        "This address answers only requests for the clock and the coordinator: send changes to the server's own "
        "address, which the reference lists."
    ),
    "announced_other": N_(
        "'{announced}' was announced, but a majority elected '{coordinator}': the announcement changes nothing here."
    ),
    "not_reference": N_(
        "The reference does not offer '{service}', only rank, list, heartbeat, clock, election and status: send "
        "other requests to the broker."
    ),
    "name_has_key": N_(
        "'{name}' is the name of a server in this cluster. To use this name, add the cluster key with --join CODE."
    ),
    "older_copy": N_(
        "This folder is an older copy: according to another server, this server had already reached epoch {epoch} "
        "and stored {count} entries. Put the newer folder back. If it is lost, and the cluster works without this "
        "server, wipe this copy with `coreto reset NAME --data FOLDER`. "
        "If the cluster has stopped, wipe nothing, and see /status."
    ),
    "older_life": N_(
        "This folder is an older copy: the server has run with newer files since. Put the newer folder back. If it is "
        "lost, and the cluster works without this server, wipe this copy with `coreto reset NAME --data FOLDER`. "
        "If the cluster has stopped, wipe nothing, and see /status."
    ),
    "committed_truncated": N_(
        "A message from another server would remove entry {index} from the log, but all entries up to {commit} are "
        "committed: keep a copy of the folder for an investigation, and wipe this server with `coreto reset NAME "
        "--data FOLDER`."
    ),
    "state_differs": N_(
        "The state after entry {index} differs from that of the other servers: keep a copy of the folder for an "
        "investigation, and wipe this server with `coreto reset NAME --data FOLDER`."
    ),
    "stream_differs": N_(
        "Message {place} of the NATS stream does not match this server's log: the stream was replaced, or another "
        "program writes to it. Keep this server's files, which may have the only copy of acknowledged messages. Put "
        "the right stream back, or go on from these files with `coreto recover --new-cluster --from NAME --data "
        "FOLDER`."
    ),
    "stream_gap": N_(
        "Message {place} was removed from the NATS stream {stream} (by a limit, a purge or a deletion), so a server "
        "that lacks it cannot go on. Wipe no server: stop the cluster, and run `coreto move-log --to disk --data "
        "FOLDER`."
    ),
    "stream_incomplete": N_(
        "The NATS stream {stream} has lost messages ({count}) to a limit, a purge or a deletion, so new or wiped "
        "servers cannot copy the log. Wipe no server: stop the cluster, and run `coreto move-log --to disk --data "
        "FOLDER`."
    ),
    "stream_older": N_(
        "The NATS stream {stream} ends at message {last}, but a server has read message {place}: NATS has lost "
        "messages, or runs on an older copy. Nothing is written, and no server may be wiped. Put the newer stream "
        "back, or stop the cluster and go on from the servers' files with `coreto move-log --to disk --data "
        "FOLDER`."
    ),
    "stream_missing": N_(
        "NATS no longer has the stream {stream}: it was deleted, or NATS has lost its folder. Nothing is written, and "
        "no server may be wiped. Put the stream back, or stop the cluster and go on from the servers' files with "
        "`coreto move-log --to disk --data FOLDER`."
    ),
    "stream_absent": N_(
        "NATS has no stream {stream}. If the cluster has run before, check that --log names the same NATS servers and "
        "account as for its other servers."
    ),
    "stream_drops": N_(
        "NATS will remove old messages from the stream {stream} ({limits}), and then no server can be added or "
        "replaced: remove these limits."
    ),
    "stream_altered": N_("NATS has returned something else for message {place} than it was given: nothing was moved."),
    "stream_refused": N_(
        "NATS refuses to store the log ({reason}): raise the limits or the permissions of its account and stream."
    ),
    "stream_peers": N_(
        "NATS has too few servers to create the stream ({reason}): check that at least three are running, with "
        "JetStream enabled. If they are, restart them."
    ),
    "stream_silent": N_(
        "NATS does not answer for the stream {stream} ({reason}): check that JetStream is enabled, and that most of "
        "the NATS servers are running."
    ),
    "stream_unreachable": N_("NATS at {address} cannot be reached ({reason}): check the address, and that it runs."),
    "stream_login": N_("NATS at {address} refuses the login ({reason}): check the user and the password in --log."),
    "log_in_stream": N_(
        "The log of this cluster is in a NATS stream: add `--log FILE`, where FILE is servers/stream/addresses in the "
        "data folder of `coreto up`."
    ),
    "log_on_disk": N_("The servers of this cluster keep the log on their own disks: start this server without --log."),
    "other_version": N_(
        "The other servers run a different version of Coreto: upgrade every machine to the same version "
        "(coreto --version)."
    ),
    "other_cluster": N_(
        "A different cluster is already running here, and {name} has the data of another, perhaps its only copy: keep "
        "that folder. To return to its own cluster, give that address with --host or --base-port. To join this one, "
        "choose a new folder with --data."
    ),
    "name_taken": N_(
        "A server called '{name}' is already running in this cluster: choose another name for "
        "the new server with --name."
    ),
    "learner_unknown": N_("No server called '{name}' is copying the log now: start it, then try again."),
    "learner_behind": N_("The server '{name}' still lacks {count} entries: try again when it has copied them."),
    "change_under_way": N_("Another change of members is still in progress: try again in a moment."),
    "too_few_left": N_("Without '{name}', the live servers would not be a majority: start the others first."),
    "promote_first": N_("Without '{name}', the live voters would not be a majority: promote a learner first."),
    "teacher_only": N_("Only the teacher can do this, from a terminal on the machine where the cluster was started."),
    "moderate_how": N_(
        "The request needs an 'action': 'close', 'open', 'slow', 'admit' or 'free_all'; 'mute', 'unmute', 'hide', "
        "'code' or 'free' with a 'user'; 'mute_author' with a 'number'; or 'confirm' with both."
    ),
    "class_closed": N_("The teacher has closed the class: you can read, but you can write only when it is open again."),
    "muted": N_("The teacher has muted you, or this machine: you can read, but not write."),
    "slow_mode": N_("Slow mode: you can send one message every {seconds} s. Wait a little, then send this one again."),
    "message_hidden": N_("(hidden by the teacher)"),
    "message_erased": N_("(erased)"),
    "channel_renamed": N_("{user} renamed {channel} to {text}."),
    "channel_removed": N_("{user} removed {channel}."),
    "topic_changed": N_("{user} changed the topic of {channel} to: {text}"),
    "topic_removed": N_("{user} removed the topic of {channel}."),
    "search_where": N_("The value of 'places' is not valid: send a list of at most {limit} names, or no list."),
    "search_what": N_("The request has no words to search for: send them under 'text'."),
    "clock_needs_key": N_(
        "A clock can be set only with the cluster key: set it at the "
        "teacher's prompt, or give the admin command the code that `coreto key` prints on the broker's machine."
    ),
    "not_coordinator": N_(
        "This server is not the coordinator: send the request to '{name}', which the reference lists as coordinator."
    ),
    "reference_only": N_(
        "Only the reference offers '{service}': send the request to its own address, usually on port 5560."
    ),
    # Names
    "name_missing": N_("The request has no '{key}': send a name there, as text."),
    "name_empty": N_("The name is empty: use at least one character that is not a space."),
    "name_long": N_("The name is too long: use at most {limit} characters."),
    "name_characters": N_(
        "The name contains invisible characters or control characters: use only letters, digits and other visible "
        "characters."
    ),
    "name_space": N_("A channel name cannot contain spaces: use a hyphen instead."),
    "name_reserved": N_("The name '{name}' is reserved for the servers: choose another name."),
    "name_is_user": N_("There is already a user called '{name}': choose another name for the channel."),
    "name_is_channel": N_("A channel has the name '{name}': choose another user name."),
    "channel_exists": N_("The channel '{name}' already exists: publish in it, or choose another name."),
    "channel_unknown": N_("There is no channel '{name}': create it first, or ask for the list of channels."),
    "not_creator": N_("Only the user who created the channel '{name}' can change it."),
    "topic_pinned": N_("The teacher set the topic of '{name}': only the teacher can replace it."),
    "channel_of_all": N_("The channel '{name}' belongs to everybody: nobody can rename or remove it."),
    "sender_unknown": N_('The user "{name}" is not known: log in first with the login service.'),
    "user_unknown": N_("There is no user '{name}': log in with this name first, or ask for the list of users."),
    # Protected names
    "name_protected": N_(
        "The name '{user}' is protected, and its code is missing or wrong: log in with the code, ask the teacher for "
        "the name, or choose another name. If it is yours, open it for your own program: type /protect off in the chat."
    ),
    "name_unconfirmed": N_("The teacher has not confirmed that '{name}' is yours: type /protect, and show the digits."),
    "name_admitted": N_(
        "The teacher has admitted another device as '{user}': to take the name back, send 'protect' with your code."
    ),
    "receiver_admitted": N_(
        "'{user}' is on a new device, and the teacher has not confirmed whose it is: somebody else may read this."
    ),
    "receiver_changed": N_("The name '{user}' was freed, and may have a new owner: somebody else may read this."),
    "request_needless": N_("The name '{name}' is not protected: just log in."),
    "request_teacher": N_("The name '{name}' belongs to the teacher: choose another name."),
    "requests_many": N_("Too many requests for names are waiting: ask the teacher to answer them."),
    "request_unknown": N_(
        "No request for '{name}' has these digits: compare them again. If the request has expired, ask for a new one."
    ),
    "name_similar": N_(
        "'{user}' looks like the protected name '{other}': if that is you, log in as '{other}'; if not, choose another "
        "name."
    ),
    "name_freed": N_("The name '{user}' is no longer protected: log in and protect it again."),
    "name_code_form": N_(
        "This is not the code of a name: check that it has four groups, each of three letters and a digit."
    ),
    "names_many": N_(
        "{limit} names were protected from this machine already: log in without protection, and ask the teacher for a "
        "code."
    ),
    "names_full": N_("{limit} names are protected already: ask the teacher to free the old ones."),
    "message_private": N_("(private message)"),
    "message_unknown": N_("This entry of the log is not a message: choose a message from the history."),
    # Message texts
    "text_missing": N_("The request has no text: send it under 'message'."),
    "text_empty": N_("The message is empty: write at least one character."),
    "text_long": N_("The message is too long: use at most {limit} bytes of UTF-8."),
    "text_characters": N_(
        "The message contains invalid characters or control characters: send valid UTF-8, where newline and tab are "
        "the only control characters."
    ),
    # Files; parts of sentences
    "file_damaged": N_("the file {path} is damaged ({problem}); {remedy}"),
    "file_moved": N_(
        "the file {path} was moved or removed while in use; put it back, or start the server again without --genesis: "
        "it then joins as a new server and copies everything from the others"
    ),
    "folder_taken": N_(
        "Coreto on the machine {machine} took over the shared data folder while this one wasn't responding; close "
        "Coreto here, and continue there"
    ),
    "disk_full": N_("the disk is full, and {path} could not be written"),
    "disk_failed": N_(
        "the disk failed at {path} ({problem}); check the disk, and restart the machine before you start Coreto again"
    ),
    "damaged_entries": N_("entries {first} to {last} of the log"),
    "damaged_value": N_("the value of {key} has changed since it was written"),
    "damaged_schema": N_("its tables have an unexpected structure"),
    "damaged_birth": N_("it does not contain the name of its server"),
    "damaged_length": N_("its log lacks entries that were committed"),
    "wipe_server": N_(
        "if the cluster works without this server, wipe it with `coreto reset NAME --data FOLDER`, and it will copy "
        "everything from the others; do not wipe another server before this one is back"
    ),
    "wipe_joined_server": N_(
        'if the cluster works without this server, wipe it with `coreto reset --data "{folder}"`, and it will copy '
        "everything from the others; do not wipe another server before this one is back"
    ),
    "wipe_one_server": N_(
        'wipe this server with `coreto reset {name} --data "{folder}"`, and it will copy everything from the others'
    ),
    "wipe_no_server": N_(
        "too few servers are undamaged, so do not wipe any: make a new cluster from the best remaining server with "
        '`coreto recover --new-cluster --data "{folder}"`, or from a backup with `coreto restore BACKUP --new-cluster '
        "--data NEW`"
    ),
    "server_left_out": N_("this server is not used"),
    "wipe_reference": N_("delete this file; the servers then send the reference their ranks again"),
    "restore_backup": N_(
        "no other server has a copy: restore the newest backup with `coreto restore BACKUP --new-cluster --data NEW`"
    ),
    # Outcomes
    "no_quorum": N_(
        "The servers that can reach each other are not a majority, so this attempt was not stored: try again when more "
        "servers are running."
    ),
    "no_coordinator": N_(
        "The servers have no coordinator at the moment, so this attempt was not stored: try again shortly."
    ),
    "overloaded": N_("The servers are overloaded, so this attempt was not stored: wait a little and try again."),
    "unknown": N_(
        "The servers did not confirm in time, so this may or may not have been stored. Look in the history before you "
        "send it again."
    ),
    "unknown_once": N_(
        "The server did not answer in time. The request may or may not have been stored: read the history before "
        "you send it again, or it may be stored twice."
    ),
}
