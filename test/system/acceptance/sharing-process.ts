/** A process of shared-monitoring.ts, of this version or of the release. It shares the peer of a directory. */
import { share } from 'conclave'
import { answerRequests, tell } from '../../support/processes/ipc.ts'

const peer = await share({ id: 1, dir: process.argv[2] ?? '', ensemble: 'standalone' })
await peer.ready()
answerRequests(() => peer.status().place)
tell('ready')
