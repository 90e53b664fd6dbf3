/** Warnings of the process about long waits. */
import { onTestFinished } from 'vitest'

/** Collects the messages that contain `part`, until the test ends. Other tests of this process can warn, too. */
export function waitWarnings(part: string): readonly string[] {
  const messages: string[] = []
  const note = ({ name, code, message }: NodeJS.ErrnoException): void => {
    const isWait = name === 'ConclaveWarning' && code === 'CONCLAVE_WAITING'
    if (isWait && message.includes(part)) messages.push(message)
  }
  process.on('warning', note)
  onTestFinished(() => void process.off('warning', note))
  return messages
}
