/** The release that `--released` measures beside this checkout. It is built from the history of the clone. */
import type { Launch } from '../../../test/support/processes/service-process.ts'
import { releasedProgram } from '../../../test/system/acceptance/released-program.ts'
import { launchOf } from '../../processes.ts'

/** As in the tables. */
export const releasedName = '0.9'

/** Like `benchLaunch`, with the sources of the release. */
export async function releasedLaunch(script: string): Promise<Launch> {
  return launchOf(await releasedProgram(`bench/${script}`, '55af8566'))
}
