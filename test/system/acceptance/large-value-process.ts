/** A process that reads or replaces one large value, for large-value.ts. */
import { createCipheriv } from 'node:crypto'
import { open, type OpenOptions, type Session } from 'conclave'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../support/processes/ipc.ts'
import { nowMs } from '../../support/processes/waiting.ts'

export interface ValueProcessOptions {
  /** The options of its peer, or the address of servers. */
  readonly source: OpenOptions | string
  readonly isLarge: boolean
}

export type ValueRequest =
  /** Sets the next generation, with this many MiB. Answers with the time in ms, and the code of an error. */
  { readonly type: 'replace'; readonly mib: number } | { readonly type: 'report' }

export interface Replaced {
  readonly tookMs: number
  readonly code: unknown
}

export interface ValueReport {
  /** The generations that it has seen, in their order. */
  readonly generations: readonly number[]
  /** The number of values whose filling was not that of their generation. */
  readonly mixCount: number
  readonly errors: readonly string[]
  /** The number of times that its session was suspended, or has ended. */
  readonly lossCount: number
  readonly maxRssMib: number
}

interface Table {
  readonly generation: number
  readonly filling: string
}

/** Returns a text that differs in each generation, and that gzip only shrinks by a quarter. */
function fillingOf(generation: number, length: number): string {
  const cipher = createCipheriv('aes-128-ctr', Buffer.alloc(16, generation), Buffer.alloc(16))
  return cipher.update(Buffer.alloc((length / 4) * 3)).toString('base64')
}

const { source, isLarge } = JSON.parse(process.argv[2] ?? '{}') as ValueProcessOptions
const report = { generations: [] as number[], mixCount: 0, errors: [] as string[], lossCount: 0 }
const app = await join(typeof source === 'string' ? source : await open(source), '/acceptance', {
  onError: (error) => report.errors.push(String(error)),
})
const session: Session = await app.session()
session.on('state', (state) => (report.lossCount += state === 'connected' ? 0 : 1))
const initial: Table = { generation: 0, filling: '' }
const table = await app.value('table', isLarge ? { initial, large: true } : { initial })

async function replace(mib: number): Promise<Replaced> {
  let beganMs = 0
  const next = ({ generation }: Table): Table => {
    const filling = fillingOf(generation + 1, mib * 2 ** 20)
    beganMs = nowMs()
    return { generation: generation + 1, filling }
  }
  const code = await table.update(next).then(
    () => undefined,
    (error: unknown) => (error as { code?: unknown }).code ?? String(error),
  )
  return { tookMs: nowMs() - beganMs, code }
}

answerRequests((request: ValueRequest) => {
  if (request.type === 'replace') return replace(request.mib)
  return { ...report, maxRssMib: process.resourceUsage().maxRSS / 1_024 } satisfies ValueReport
})
tell('ready')
for await (const { generation, filling } of table.changes()) {
  report.generations.push(generation)
  if (filling !== fillingOf(generation, filling.length)) report.mixCount += 1
}
