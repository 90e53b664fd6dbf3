/**
 * The network between the peers of a run: plain loopback, or one that can be disturbed
 * (namespaces.ts, proxies.ts).
 */
import type { OpenOptions } from './service.ts'

export type NetworkType = 'loopback' | 'namespaces' | 'proxies'

export interface Network {
  readonly type: NetworkType
  /** Returns the options that open a peer on this network. */
  optionsOf(id: number): Partial<Pick<OpenOptions, 'ensemble' | 'listen' | 'secret'>>
  /** Returns the command that runs a program where the peer runs. */
  commandOf(id: number): readonly string[]
  /** Ends all disturbances. */
  heal(): void
  close(): Promise<void>
}

/** The peers keep the addresses that the launcher has chosen. */
export const loopback: Network = {
  type: 'loopback',
  optionsOf: () => ({}),
  commandOf: () => [],
  heal: () => undefined,
  close: () => Promise.resolve(),
}
