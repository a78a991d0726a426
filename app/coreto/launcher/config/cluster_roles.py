"""Derives the configuration of every role from the description of a cluster. Nothing here reads a disk or a network."""

from __future__ import annotations

from msgspec.structs import replace

from coreto.launcher.admin.requests import Endpoints
from coreto.launcher.config import addresses as ports
from coreto.launcher.config.description import ClusterDescription
from coreto.launcher.config.role_config import (
    BrokerConfig,
    ProxyConfig,
    ReferenceConfig,
    RoleConfig,
    ServerConfig,
    ViewConfig,
)
from coreto.launcher.data.folder import DataFolder
from coreto.net.own_address import EVERY_INTERFACE
from coreto.roles.server import ServerAddresses
from coreto.store.server import BootstrapRecord
from coreto.wire.dialect import Dialect, Publications

TRANSLATED = "view-dialect"
"""The name of the view that uses the proxy's default port, if publications are in another dialect of the protocol."""


def role_configs(cluster: ClusterDescription) -> dict[str, RoleConfig]:
    """Return the roles of a cluster by name, in the order of their start. A replaced machine runs only servers."""
    assert cluster.data is not None, "the start has chosen a folder"
    folder = DataFolder(cluster.data)
    shared = [] if cluster.successor else [*_shared_roles(cluster, folder), *_views(cluster)]
    servers = [_server(cluster, folder, bootstrap_record) for bootstrap_record in cluster.running]
    recorded = {"detailed": cluster.detailed, "heartbeats": cluster.heartbeats}
    return {config.name: replace(config, **recorded) for config in (*shared, *servers)}


def endpoints(cluster: ClusterDescription) -> Endpoints:
    """Return the addresses for clients on the cluster's own computer."""
    address = cluster.addresses.for_clients
    servers = {bootstrap_record.name: address(*peer_port(bootstrap_record)) for bootstrap_record in cluster.running}
    return Endpoints(
        address("broker", ports.BROKER), address("xpub", cluster.xpub), address("reference", ports.REFERENCE), servers
    )


def peer_port(bootstrap_record: BootstrapRecord) -> tuple[str, int]:
    """Return a server's name among the `inproc` addresses, and its offset from the base port."""
    return f"peer/{bootstrap_record.name}", ports.FIRST_SERVER + bootstrap_record.rank


def _shared_roles(cluster: ClusterDescription, folder: DataFolder) -> list[RoleConfig]:
    def bind(name: str, *offsets: int) -> tuple[str, ...]:
        return tuple(cluster.addresses.bind(name, *offsets))

    return [
        ReferenceConfig(
            language=cluster.language,
            settings=cluster.settings,
            binds=bind("reference", ports.REFERENCE, ports.REFERENCE_OTHER),
            folder=folder.reference,
            key=cluster.key,
            cluster=cluster.cluster_id,
        ),
        ProxyConfig(xsub=bind("xsub", ports.XSUB), xpub=bind("xpub", cluster.xpub), key=cluster.key),
        BrokerConfig(
            language=cluster.language,
            settings=cluster.settings,
            frontends=bind("broker", ports.BROKER),
            backends=bind("backend", ports.BACKEND),
            foreign_backends=bind("foreign", ports.FOREIGN_BACKEND) if cluster.with_foreign else (),
            key=cluster.key,
            owner=cluster.owner,
            cluster=cluster.cluster_id,
        ),
    ]


def _views(cluster: ClusterDescription) -> list[RoleConfig]:
    views = [(f"view-{form}", Dialect(publications=Publications(form)), ports.VIEWS[form]) for form in cluster.views]
    if cluster.is_translated and cluster.settings.dialect:
        views.append((TRANSLATED, cluster.settings.dialect, ports.XPUB))
    proxy = cluster.addresses.local("xpub", cluster.xpub)
    return [
        ViewConfig(name=name, binds=tuple(cluster.addresses.bind(name, port)), proxy_sub=proxy, dialect=dialect)
        for name, dialect, port in views
    ]


def _server(cluster: ClusterDescription, folder: DataFolder, bootstrap_record: BootstrapRecord) -> ServerConfig:
    places, lab = cluster.addresses, cluster.lab

    def shared(name: str, port: int) -> str:
        return places.tcp(port, cluster.successor) if cluster.successor else places.local(name, port)

    asks_reference = lab is not None and bool(lab.successor or lab.has_joined)
    addresses = ServerAddresses(
        bind=places.bind(*peer_port(bootstrap_record)),
        advertise=_advertised(cluster, bootstrap_record),
        reference=shared("reference", ports.REFERENCE),
        broker=shared("backend", ports.BACKEND),
        proxy=shared("xsub", ports.XSUB),
        proxy_sub=shared("xpub", cluster.xpub),
        peers={} if asks_reference else {peer.name: places.local(*peer_port(peer)) for peer in cluster.identities},
        key=cluster.key,
        owner=cluster.owner if lab is None or lab.is_teachers else None,
        stream=cluster.stream,
        roles={} if lab else {"proxy": places.for_clients("xpub", cluster.xpub)},
    )
    return ServerConfig(
        name=bootstrap_record.name,
        language=cluster.language,
        settings=cluster.settings,
        addresses=addresses,
        folder=folder.server(bootstrap_record.name),
        has_launcher=True,
    )


def _advertised(cluster: ClusterDescription, bootstrap_record: BootstrapRecord) -> str:
    """Like `Addresses.advertised`, but with the address that the description has settled on, even while it is away."""
    places = cluster.addresses
    if places.is_open and not places.advertise and places.host in EVERY_INTERFACE:
        return places.tcp(peer_port(bootstrap_record)[1], places.preferred)
    return places.advertised(*peer_port(bootstrap_record))
