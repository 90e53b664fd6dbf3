/** A service of too-old.real.test.ts, of this version or of a release. It counts its start, and prints the count. */
import { join, type ClientOptions } from 'conclave/recipes'

const options = JSON.parse(process.argv[2] ?? '') as ClientOptions
const app = await join(options, '/shop', { closeOnSignals: true })
console.log(`start ${await app.counter('starts').add(1)}`)
setInterval(() => undefined, 60_000)
