/** Frees a buffer at once. V8 lets up to 64 MiB of dead buffers collect in a thread before it looks for those that have lived long. */
import { MessageChannel, type MessagePort } from 'node:worker_threads'

let closedPort: MessagePort | undefined

/** Makes all views of the buffer empty. The caller must own all of it. */
export function freeBuffer(buffer: ArrayBufferLike): void {
  if (closedPort === undefined) {
    closedPort = new MessageChannel().port1
    closedPort.close()
  }
  try {
    // A transfer to nobody frees the memory. Node.js 20 lacks `ArrayBuffer.transfer`.
    closedPort.postMessage(null, [buffer as ArrayBuffer])
  } catch {
    // This runtime refuses to transfer it, so the garbage collector frees it.
  }
}
