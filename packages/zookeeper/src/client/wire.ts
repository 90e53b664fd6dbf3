/** The interface between a client and its transport: sockets, or a test. */
import type { Server } from './server-list.ts'

/** One connection to a server. */
export interface Wire {
  write(frame: Buffer): void
  /** Closes the connection. The listener receives nothing afterwards. */
  close(): void
}

/** Receives the events of a connection, never within the call of `dial`. Its methods must not throw. */
export interface WireListener {
  onOpen(): void
  /** The chunk is valid until this returns. */
  onData(chunk: Buffer): void
  /** Called at most once, after all other events. */
  onClosed(why: string): void
}

export type Dial = (server: Server, listener: WireListener) => Wire
