/** One member of Conclave: a service with an embedded peer and a port for ZooKeeper clients. */
import { open } from 'conclave'
import { answerRequests } from '../../../test/support/processes/ipc.ts'

answerRequests(async (options: Parameters<typeof open>[0]): Promise<unknown> => {
  const peer = await open(options)
  await peer.ready({ timeoutMs: 300_000 })
  return 'ready'
})
