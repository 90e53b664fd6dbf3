/** `npm run sim:formation`: bundles run.ts into one file, which runs faster, and runs it. */
import { asOneFile } from '../processes/one-file.ts'

const { href } = await asOneFile('test/formation/run.ts')
await import(href)
