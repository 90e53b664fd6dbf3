/** Measures the memory that a process really uses. Its resident size also has garbage, which would hide a small leak. */
import { Session } from 'node:inspector/promises'

// Buffers are freed after the collection that finds them.
const expression = '(gc(), gc(), process.memoryUsage().heapUsed + process.memoryUsage().external)'

export interface LiveBytes {
  readonly mainBytes: number
  /** The sum over all worker threads: the peer, its log, and any helper. */
  readonly workerBytes: number
}

/** Returns the bytes in the heaps and buffers of all threads, after a collection. Needs `--expose-gc`. */
export async function liveBytes(): Promise<LiveBytes> {
  // Only the inspector can run code in a thread of a library. This session opens no port.
  const session = new Session()
  session.connect()
  try {
    const workers: Promise<number>[] = []
    session.on('NodeWorker.attachedToWorker', ({ params }) => {
      workers.push(measureWorker(session, params.sessionId))
    })
    await session.post('NodeWorker.enable', { waitForDebuggerOnStart: false })
    if (workers.length === 0) throw new Error('the inspector has found no worker thread')
    const workerBytes = (await Promise.all(workers)).reduce((sum, bytes) => sum + bytes)
    const { result } = await session.post('Runtime.evaluate', { expression })
    const mainBytes = Number(result.value)
    if (Number.isNaN(mainBytes + workerBytes))
      throw new Error('a thread was not measured: pass --expose-gc')
    return { mainBytes, workerBytes }
  } finally {
    session.disconnect()
  }
}

/** Measures one worker thread. A thread that ends meanwhile counts as 0. */
function measureWorker(session: Session, sessionId: string): Promise<number> {
  return new Promise((resolve, reject) => {
    session.on('NodeWorker.receivedMessageFromWorker', ({ params }) => {
      if (params.sessionId !== sessionId) return
      const reply = JSON.parse(params.message) as { result: { result: { value: number } } }
      resolve(reply.result.result.value)
    })
    session.on('NodeWorker.detachedFromWorker', ({ params }) => {
      if (params.sessionId === sessionId) resolve(0)
    })
    const message = JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: { expression } })
    session.post('NodeWorker.sendMessageToWorker', { sessionId, message }).catch(reject)
  })
}
