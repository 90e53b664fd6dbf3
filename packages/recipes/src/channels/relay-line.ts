/**
 * The connection to a relay, as direct channels need it. The recipes open no sockets, so `join` passes it in:
 * `RelayClient` of the package `net` implements it, and documents each member.
 */
import type { CoordinationError } from '@conclave/core'
import type { Route } from '@conclave/runtime'
import type { DirectGapReason } from './backlog.ts'

export interface RelayLine {
  readonly isOpen: boolean
  readonly trouble: string
  readonly queuedBytes: number
  during<T>(promise: Promise<T>): Promise<T>
  open(): void
  publish(key: string, message: Uint8Array): Promise<void>
  listen(route: Route, count: number, onDone: () => void): void
  count(key: string, onAnswer: (count: number) => void): void
  close(): Promise<void>
}

export interface RelayLineListener {
  onOpened(): void
  onClosed(): void
  onRefused(error: CoordinationError): boolean
  onMessage(key: string, bytes: Uint8Array, start: number, end: number): void
  onGap(reason: DirectGapReason): void
}

/** Where an app finds its relay. */
export interface RelayPlace {
  /** The app's path, including any chroot: apps that share their znodes also share their channels. */
  readonly appPath: string
  /** Returns a line that has not begun to connect. */
  open(listener: RelayLineListener): RelayLine
}
