/** Reads what a process of `conclave serve` reports: in its log, and for four-letter words. */
import { connect } from 'node:net'
import type { ServiceProcess } from '../../../test/support/processes/service-process.ts'

/** Returns the port for clients, from the log. */
export function portOf({ text }: ServiceProcess): number {
  return Number(/serves clients at \S+:(\d+)/.exec(text)?.[1] ?? 0)
}

/** Returns the latest role in the log. */
export function roleOf({ text }: ServiceProcess): string {
  return /.* info (leader|follower|observer|looking), epoch \d+\n/s.exec(text)?.[1] ?? 'looking'
}

/** Sends a four-letter word. Returns the answer, or an empty text if nothing listens at the port. */
export async function word(port: number, letters: string): Promise<string> {
  const socket = connect(port, '127.0.0.1')
  socket.end(letters)
  const chunks: Buffer[] = []
  try {
    for await (const chunk of socket) chunks.push(chunk as Buffer)
  } catch {
    return ''
  }
  return Buffer.concat(chunks).toString()
}
