/** Frees a buffer at once. V8 lets up to 64 MiB of dead buffers collect in a thread before it looks for those that have lived long. */

/** Makes all views of the buffer empty. The caller must own all of it. */
export function freeBuffer(buffer: ArrayBufferLike): void {
  try {
    ;(buffer as ArrayBuffer).transfer(0)
  } catch {
    // It cannot be detached, as that of Node's pool, so the garbage collector frees it.
  }
}
