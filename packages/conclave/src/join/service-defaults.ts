/** What `join` and the adapters assume for `dir` and `ensemble`, so that a program runs in development without variables. */
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { badOption } from '@conclave/runtime'
import type { SourceOptions } from '../client/client-options.ts'
import { defaultDir } from '../options/default-dir.ts'
import { forDevelopment, signOfProduction, withoutEnsemble } from '../options/development.ts'
import type { OpenOptions, ReplicaOptions } from '../options/options.ts'

/** Fills in `dir` and `ensemble`. Throws `BAD_OPTION` if the ensemble is missing, and this does not look like development. */
export function withDefaults(given: SourceOptions): OpenOptions | ReplicaOptions {
  const { dir = defaultDir, ensemble = 'standalone' } = given
  const advice = given.ensemble === undefined ? whyEnsembleIsNeeded(given, dir) : undefined
  if (advice !== undefined) throw badOption('ensemble', undefined, advice)
  // The manual's tests name 'standalone', and use the same directory.
  const isLocalTest =
    ensemble === 'standalone' && (given.dir ?? given.id ?? given.backup) === undefined
  const isMissing = given.ensemble === undefined
  const marks = { [forDevelopment]: isMissing || isLocalTest, [withoutEnsemble]: isMissing }
  return { ...given, ...marks, dir, ensemble } as OpenOptions | ReplicaOptions
}

function whyEnsembleIsNeeded(given: SourceOptions, dir: string): string | undefined {
  const remedy = 'Give ENSEMBLE the URL of your database or bucket'
  const sign = signOfProduction()
  if (sign !== undefined) {
    return `${sign}, where each machine would have its own locks, and run every job. ${remedy}, or pass ensemble: 'standalone' and id: 1 if there is only this machine. For development, set NODE_ENV=development`
  }
  const key = (['secret', 'backup', 'id'] as const).find((one) => (given[one] ?? '') !== '')
  if (key !== undefined) {
    return `the option ${key} is set, so the ensemble seems not to have reached this process. ${remedy}, or the value 'standalone' to run alone`
  }
  if ('replica' in given && !given.replica && !existsSync(resolve(dir))) {
    return `this client has no service to reach, because none has run in ${dir}. ${remedy}, or first start the service from this directory`
  }
  return undefined
}
