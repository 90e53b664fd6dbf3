/**
 * What a command is: its description, from which help, completion and parsing come, and its function. A file with a
 * command imports only types of `conclave`, and loads the rest when it runs.
 */
import type { Session } from 'conclave'
import type { ConnectionOptions } from 'node:tls'
import type { PeerDirectory } from '../directory/peer-directory.ts'
import type { ZnodeReader } from '../directory/stopped-tree.ts'
import type { Signals } from './process-signals.ts'
import type { Screen } from './screen.ts'

/** A flag. With `value`, the name of its value in the help, it takes one. */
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

/** The ways into an ensemble. A command asks for what it needs. */
export interface Ensemble {
  /** The servers from `--to`, or the peer from `--dir`, as `connect` takes them. */
  readonly servers: string
  /** The directory from `--dir`; `undefined` without it. */
  readonly directory: PeerDirectory | undefined
  /** Opens the session, or returns the one that is open. */
  session(): Promise<Session>
  /** Opens another session, which has not seen anything yet. The command must close it. */
  newSession(): Promise<Session>
  /** For commands that only read znodes: the session, or the data of the stopped peer in `--dir`. */
  reader(): Promise<ZnodeReader>
  /** The session without the path of `--to`, for what the ensemble stores below `/zookeeper`. */
  rootSession(): Promise<Session>
  /** The options for connections to the servers; `undefined` without TLS. */
  tls(): Promise<ConnectionOptions | undefined>
  /** Returns the same ensemble with the same sessions, for a command of a shell that has other limits. */
  within(limits: Limits): Ensemble
}

/** The limits of one call. */
export interface Limits {
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

/** One use of a command. */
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
  /** For a program that the command runs. */
  readonly signals: Signals
  /** True in `conclave shell`, whose session outlives the command. */
  readonly isInShell: boolean
}

export interface Command {
  readonly name: string
  /** What the command does, in a few words. */
  readonly about: string
  /**
   * The arguments as the help shows them, such as `PATH [VALUE]`. Each word is one argument, and each pair of brackets is
   * an optional one, or any number of them with `…`.
   */
  readonly form: string
  readonly flags: Flags
  /** More about it, for its own help. */
  readonly details?: string
  /** Replaces the help that is made from the description. */
  readonly help?: string
  /** Lines that people can copy, without `conclave`. */
  readonly examples: readonly string[]
  /** Whether a program can follow after `--`. */
  readonly program?: 'required' | 'optional'
  /** True if a call that got no answer may have changed something. */
  readonly isWriting?: boolean
  /** Returns the exit code; nothing means 0, or that of the signal that ended the command. */
  run(invocation: Invocation): Promise<number | undefined>
}

type Definition<F extends Flags> = Omit<Command, 'form' | 'flags' | 'run'> & {
  readonly form?: string
  readonly flags?: F
  run(invocation: Invocation<F>): Promise<number | undefined>
}

/** Describes a command, by default one without arguments and flags. Its function gets the flags with their types. */
export function defineCommand<const F extends Flags>(definition: Definition<F>): Command {
  return { form: '', flags: {}, ...definition }
}
