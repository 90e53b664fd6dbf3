/** `npm run suite -- sim:formation`: bundles run.ts into one file, which runs faster, and runs it. */
import { asOneFile } from '../../support/processes/one-file.ts'
import { answerHelp } from '../../support/usage.ts'

answerHelp(new URL('run.ts', import.meta.url))
const { href } = await asOneFile('test/simulated/formation/run.ts')
await import(href)
