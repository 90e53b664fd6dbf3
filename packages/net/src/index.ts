/** Exports for the packages that use this one. */
export { decodeAnnouncement, encodeAnnouncement } from './codec/announcement-codec.ts'
export { Codec, type CodecOptions, type DataCount } from './codec/codec.ts'
export { systemEntropy, type RandomBytes } from './entropy.ts'
export { FrameSplitter, frameHeaderBytes, type Frame, type FrameLimits } from './frame.ts'
export { protocolVersions } from './handshake/handshake.ts'
export { defaultTransportLimits, type TransportLimits } from './limits.ts'
export { MemoryNetwork } from './memory/memory-network.ts'
export type { MemoryTransportOptions, Route } from './memory/memory-transport.ts'
export { MemoryStream } from './memory/memory-stream.ts'
export { Relay } from './relay/relay.ts'
export { RelayClient, type RelayAccess } from './relay/relay-client.ts'
export { maxTableBytes } from './tunnel/limits.ts'
export { MailboxDenied, type Mailbox, type OpenMailbox } from './tunnel/mailbox.ts'
export type { Site } from './tunnel/site.ts'
export { Tunnel, type TunnelDialler, type Visit } from './tunnel/tunnel.ts'
export type { Stream } from './stream.ts'
export { socketStream } from './tcp/socket-stream.ts'
export type { Schedule } from './tcp/notices.ts'
export { PeerTls, type PeerTlsOptions } from './tcp/peer-tls.ts'
export { ProtocolError, type ProtocolErrorCode } from './protocol-error.ts'
export { refusalCodes, type RefusalCode, type VersionRange } from './refusal.ts'
export { Prober, type ClientEntry } from './tcp/probe.ts'
export {
  openTcpTransport,
  type ListeningTransport,
  type TcpTransportOptions,
} from './tcp/tcp-transport.ts'
export type {
  Identity,
  PeerAddress,
  LinkRefusal,
  RemotePeer,
  Transport,
  TransportListener,
} from './transport.ts'
