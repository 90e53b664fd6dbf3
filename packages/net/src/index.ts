/** Exports for the packages that use this one. */
export { decodeAnnouncement, encodeAnnouncement } from './codec/announcement-codec.ts'
export { Codec } from './codec/codec.ts'
export { systemEntropy } from './entropy.ts'
export { FrameSplitter, frameHeaderBytes } from './frame.ts'
export { protocolVersions } from './handshake/handshake.ts'
export { defaultTransportLimits, type TransportLimits } from './limits.ts'
export { MemoryNetwork } from './memory/memory-network.ts'
export type { Route } from './memory/memory-transport.ts'
export { MemoryStream } from './memory/memory-stream.ts'
export { Relay } from './relay/relay.ts'
export { RelayClient, type RelayAccess } from './relay/relay-client.ts'
export { maxTableBytes } from './tunnel/limits.ts'
export { MailboxDenied, type Mailbox } from './tunnel/mailbox.ts'
export type { Site } from './tunnel/site.ts'
export { Tunnel, type TunnelDialler, type Visit } from './tunnel/tunnel.ts'
export type { Stream } from './stream.ts'
export { socketStream } from './tcp/socket-stream.ts'
export type { Schedule } from './tcp/notices.ts'
export { PeerTls } from './tcp/peer-tls.ts'
export { Prober, type ClientEntry } from './tcp/probe.ts'
export { openTcpTransport, type ListeningTransport } from './tcp/tcp-transport.ts'
export type {
  Identity,
  PeerAddress,
  LinkRefusal,
  Transport,
  TransportListener,
} from './transport.ts'
