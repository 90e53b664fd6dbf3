/** DBOS, with the settings of all its lines. */
import { createRequire } from 'node:module'
import type * as Sdk from '@dbos-inc/dbos-sdk'

// It cannot be bundled, because it requires optional packages that are not installed.
export const { DBOS } = createRequire(import.meta.url)('@dbos-inc/dbos-sdk') as typeof Sdk

/** Its default of a second would leave its slots empty. */
export const pollingIntervalMs = 10

export async function launchDbos(systemDatabaseUrl: string): Promise<void> {
  DBOS.setConfig({
    name: 'bench',
    systemDatabaseUrl,
    systemDatabasePoolSize: 32,
    executorID: String(process.pid),
    logLevel: 'error',
  })
  await DBOS.launch()
}
