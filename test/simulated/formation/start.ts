/** `npm run sim:formation`: bundles run.ts into one file, which runs faster, and runs it. */
import { asOneFile } from '../../support/processes/one-file.ts'

const { href } = await asOneFile('test/simulated/formation/run.ts')
await import(href)
