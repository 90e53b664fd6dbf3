/** `npm run suite -- sim`: bundles run.ts into one file, so that its processes start faster, and runs it. */
import { asOneFile } from '../../support/processes/one-file.ts'
import { answerHelp } from '../../support/usage.ts'

answerHelp(new URL('run.ts', import.meta.url))
const { href } = await asOneFile('test/simulated/simulation/run.ts')
await import(href)
