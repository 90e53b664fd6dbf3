/** Measures the memory that a process really uses. Its resident size also has garbage, which would hide a small leak. */

/** Returns the bytes in heaps and buffers of the main thread and the peer's thread, after a collection. Needs `--expose-gc`. */
export async function liveBytes(): Promise<number> {
  const { Session } = await import('node:inspector')
  // Buffers are freed after the collection that finds them.
  const expression = '(gc(), gc(), process.memoryUsage().heapUsed + process.memoryUsage().external)'
  const evaluation = { id: 1, method: 'Runtime.evaluate', params: { expression } }
  // Only the inspector can run code in a thread of a library. This session opens no port.
  const session = new Session()
  session.connect()
  const inMain = new Promise<unknown>((resolve) => {
    session.post(evaluation.method, evaluation.params, (_, answer) => resolve(answer))
  })
  const inPeer = new Promise<unknown>((resolve) => {
    session.once('NodeWorker.attachedToWorker', ({ params: { sessionId } }) => {
      const message = JSON.stringify(evaluation)
      session.post('NodeWorker.sendMessageToWorker', { sessionId, message })
    })
    session.once('NodeWorker.receivedMessageFromWorker', ({ params }) => {
      resolve((JSON.parse(params.message) as { result: unknown }).result)
    })
    session.post('NodeWorker.enable', { waitForDebuggerOnStart: false })
  })
  const answers = (await Promise.all([inMain, inPeer])) as { result: { value: number } }[]
  session.disconnect()
  return answers.reduce((sum, { result }) => sum + result.value, 0)
}
