/** What the comparison needs from each system: an ensemble, and a process that loads it. */
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { Ensemble } from '../../../test/support/processes/ensemble.ts'
import type { ServiceProcess } from '../../../test/support/processes/service-process.ts'
import type { LoadRequest } from '../load/requests.ts'

export interface System {
  /** As in the table. */
  readonly name: string
  /** The system with its version and settings. */
  readonly about: string
  /** Starts the members with fsync on. Their data is below `parent`. A member has started once it serves. */
  found(parent: string): Promise<Ensemble<object>>
  startLoad(): Promise<ServiceProcess<LoadRequest>>
}

/** Its message says what is missing, and how to get it. */
export class MissingProgram extends Error {}

/** Throws if the PATH does not have the program. */
export function requireProgram(name: string, advice: string): void {
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  if (!folders.some((folder) => existsSync(join(folder, name)))) {
    throw new MissingProgram(`there is no \`${name}\` on the PATH: ${advice}`)
  }
}
