/** The release that `--released` measures beside this checkout. It is built from the history of the clone. */
import type { Launch } from '../../../test/support/processes/service-process.ts'
import { lastRelease } from '../../../test/support/releases.ts'
import { releasedProgram } from '../../../test/system/acceptance/released-program.ts'
import { launchOf } from '../../processes.ts'

/** As in the tables. */
export const releasedName = lastRelease.replace(/\.0$/, '')

/** Like `benchLaunch`, with the sources of the release. */
export async function releasedLaunch(script: string): Promise<Launch> {
  return launchOf(await releasedProgram(`bench/${script}`))
}
