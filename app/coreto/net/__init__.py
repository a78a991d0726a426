"""Sockets, and the threads that own them. Read `worker` first, and then `sockets`.

| subject | main files |
|---|---|
| a role's thread and its loop | `worker`, `selector`, `threads`, `turn_lock`, `cancellation` |
| sockets and ports | `sockets`, `port_pair`, `tcp_ports` |
| authentication | `security`, `zap_handler`, `owner_secret` |
| injected network faults | `links`, `lane` |
| protection from floods and slow disks | `connection_limiter`, `backlog`, `tcp_throttle`, `stall_guard` |
| this computer's address | `own_address`, `advertised_address`, `interfaces` |
"""
