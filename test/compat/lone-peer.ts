/** A process with one peer. Its argument has the options as JSON. */
import { open, type OpenOptions } from 'conclave'

const peer = await open(JSON.parse(process.argv[2] ?? '') as OpenOptions)
await peer.closed
