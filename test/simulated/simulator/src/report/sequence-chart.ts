/**
 * Draws the last messages of a trace as a chart, with a column for each peer and time downwards. A
 * message is in the sender's column when it is sent, and in the receiver's when it arrives. A message that appears only
 * in the sender's column was lost. Pings and pongs are left out.
 */
import type { Message, PeerId } from '@conclave/core/internal'
import { formatTime } from './plan-text.ts'
import { describeMessage, type TraceLine } from '../kernel/trace.ts'

const timeWidth = 12
const columnWidth = 34

/** One entry of the chart. */
interface Mark {
  readonly at: number
  readonly peer: PeerId
  readonly text: string
}

/** Returns the last `rows` rows of the chart. Actions of the simulator have rows of their own. */
export function drawChart(
  lines: readonly TraceLine[],
  peers: readonly PeerId[],
  rows: number,
): readonly string[] {
  const marks = lines.flatMap(marksOf).slice(-rows)
  const head = ''.padEnd(timeWidth) + peers.map((peer) => cell(`peer ${peer}`)).join('')
  const body = marks.map(({ at, peer, text }) => {
    const column = peers.indexOf(peer)
    const time = formatTime(at).padEnd(timeWidth)
    if (column < 0) return `${time}${`-- ${text} `.padEnd(columnWidth * peers.length, '-')}`
    return time + peers.map((one) => cell(one === peer ? text : '')).join('')
  })
  return [head, ...body].map((row) => row.trimEnd())
}

/** Returns the chart entries for a trace line: a simulator action (`!`), or a peer's input (`>`) or output (`<`). */
function marksOf({ at, peer, entry }: TraceLine): readonly Mark[] {
  switch (entry.mark) {
    case '!':
      return [{ at, peer, text: peer === 0 ? entry.text : `! ${entry.text}` }]
    case '>': {
      const { event } = entry
      if (event.type !== 'message-received' || isSignOfLife(event.message)) return []
      return [{ at, peer, text: `<-${event.from} ${describeMessage(event.message)}` }]
    }
    case '<': {
      const { effect } = entry
      if (effect.type !== 'send') return []
      return effect.messages
        .filter((message) => !isSignOfLife(message))
        .map((message) => ({ at, peer, text: `->${effect.to} ${describeMessage(message)}` }))
    }
  }
}

function isSignOfLife({ type }: Message): boolean {
  return type === 'ping' || type === 'pong'
}

function cell(text: string): string {
  const room = columnWidth - 2
  return (text.length > room ? `${text.slice(0, room - 1)}…` : text).padEnd(columnWidth)
}
