/**
 * The types for defining a CLI command. One definition drives help, completion and argument parsing. For a fast start,
 * command files import only types from `conclave`, and load the rest lazily in `run`.
 */
import type { Session } from 'conclave'
import type { ServiceOptions } from 'conclave/recipes'
import type { ConnectionOptions } from 'node:tls'
import type { PeerDirectory } from '../directory/peer-directory.ts'
import type { ZnodeReader } from '../directory/stopped-tree.ts'
import type { Signals } from './process-signals.ts'
import type { Screen } from './screen.ts'

/** A flag. `value` is the placeholder for its argument in the help; a flag without `value` is boolean. */
export interface Flag {
  readonly about: string
  readonly value?: string
}

export type Flags = Readonly<Record<string, Flag>>

/** The flags as they were given. */
export type FlagValues<F extends Flags> = {
  readonly [Name in keyof F]: F[Name] extends { readonly value: string }
    ? string | undefined
    : boolean
}

/** A command's access to the ensemble. Sessions are opened on demand. */
export interface Ensemble {
  /** The servers from `--to`, or the peer from `--dir`, as `connect` takes them. A database's URL is shortened for messages. */
  readonly servers: string
  /** The URL from `--to`, if it is that of a bucket or a database. It may have a password. */
  readonly bucket: string | undefined
  /**
   * True if `--to` leads to the ports that replicas use among themselves, which answer no four-letter words. For plain
   * addresses, that is only known once a session is open.
   */
  readonly isService: boolean
  /** The directory from `--dir`; `undefined` without it. */
  readonly directory: PeerDirectory | undefined
  /** Opens the session, or returns the one that is open. */
  session(): Promise<Session>
  /** Opens a separate, fresh session, which the command must close. */
  newSession(): Promise<Session>
  /** For commands that only read znodes: the session, or the data of the stopped peer in `--dir`. */
  reader(): Promise<ZnodeReader>
  /** Returns a session that ignores the chroot path in `--to`, for reading `/zookeeper`. */
  rootSession(): Promise<Session>
  /** Where direct channels find a relay, as `openDirectChannels` takes it. Opens no session. */
  relaySource(): Promise<string | ServiceOptions>
  /** The options for connections to the servers; `undefined` without TLS. */
  tls(): Promise<ConnectionOptions | undefined>
  /** Returns a view with the same sessions and different limits, for one command in `conclave shell`. */
  within(limits: Limits): Ensemble
}

/** The timeout and abort signal of a call. */
export interface Limits {
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

/** The parsed arguments and the context of one command run. */
export interface Invocation<F extends Flags = Flags> {
  /** The arguments that are not flags. */
  readonly values: readonly string[]
  readonly flags: FlagValues<F>
  /** The program after `--`, with its arguments. */
  readonly program: readonly string[]
  readonly isJson: boolean
  readonly screen: Screen
  readonly ensemble: Ensemble
  /** For every call of the session: `--timeout`, and the signal that ends the command. */
  readonly limits: Limits
  /** True if `--timeout` was given, to this command or to its shell. */
  readonly hasTimeout: boolean
  /** Lets the command forward process signals to a child program. */
  readonly signals: Signals
  /** True in `conclave shell`, whose session outlives the command. */
  readonly isInShell: boolean
}

export interface Command {
  readonly name: string
  /** What the command does, in a few words. */
  readonly about: string
  /**
   * The usage string, such as `PATH [VALUE]`. Each word is a required argument, each pair of brackets an optional one,
   * and `…` allows any number.
   */
  readonly form: string
  readonly flags: Flags
  /** Additional text for `conclave help COMMAND`. */
  readonly details?: string
  /** Replaces the help that is made from the description. */
  readonly help?: string
  /** Lines that people can copy, without `conclave`. */
  readonly examples: readonly string[]
  /** Whether a program can follow after `--`. */
  readonly program?: 'required' | 'optional'
  /** True if the command writes, so that a timeout can leave the outcome unknown. */
  readonly isWriting?: boolean
  /** Returns the `--to` that the arguments imply, if any. It goes before `CONCLAVE_TO`, but not before a flag. */
  readonly impliedTo?: (values: readonly string[]) => string | undefined
  /** Runs the command and returns its exit code. `undefined` means 0, or the signal's exit code if interrupted. */
  run(invocation: Invocation): Promise<number | undefined>
}

type Definition<F extends Flags> = Omit<Command, 'form' | 'flags' | 'run'> & {
  readonly form?: string
  readonly flags?: F
  run(invocation: Invocation<F>): Promise<number | undefined>
}

/** Defines a command, inferring the types of the flags that `run` receives. `form` and `flags` default to empty. */
export function defineCommand<const F extends Flags>(definition: Definition<F>): Command {
  return { form: '', flags: {}, ...definition }
}
