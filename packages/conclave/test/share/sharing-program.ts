/**
 * A process of a service that shares a peer. Owns an ephemeral znode, and counts in a znode of its own without a pause.
 * Its parent asks for a report or tells it to close.
 */
import { share, type CoordinationError, type SharedPeer } from 'conclave'

export interface Report {
  readonly place: string
  readonly failure: string | undefined
  readonly sessionState: string
  readonly readCount: number
  readonly failedReads: readonly string[]
  readonly acknowledged: number
  /** Writes whose outcome is unknown. */
  readonly unknown: number
  readonly failedWrites: readonly string[]
  /** The value in the znode: the number of writes that took effect. */
  readonly counted: number
  /** The longest time of a call. */
  readonly longestMs: number
}

const [dir = '', name = ''] = process.argv.slice(2)

async function work(peer: SharedPeer): Promise<void> {
  const session = await peer.session({ timeoutMs: 60_000 })
  await session.create(`/owned-${name}`, '', { mode: 'ephemeral' })
  await session.create(`/count-${name}`)
  const failedReads: string[] = []
  const failedWrites: string[] = []
  let [readCount, acknowledged, unknown, longestMs] = [0, 0, 0, 0]
  let isOver = false

  async function timed(act: () => Promise<unknown>): Promise<void> {
    const startMs = performance.now()
    await act()
    longestMs = Math.max(longestMs, performance.now() - startMs)
  }
  async function read(): Promise<void> {
    while (!isOver) {
      await timed(() => session.exists(`/owned-${name}`)).then(
        () => (readCount += 1),
        (error: unknown) => failedReads.push(String(error)),
      )
    }
  }
  async function write(): Promise<void> {
    while (!isOver) {
      await timed(() => session.set(`/count-${name}`, 'x')).then(
        () => (acknowledged += 1),
        (error: unknown) => {
          if ((error as CoordinationError).outcome === 'unknown') unknown += 1
          else failedWrites.push(String(error))
        },
      )
    }
  }
  const working = Promise.all([read(), write()])

  const answers = {
    place: () => Promise.resolve(peer.status().place),
    async report(): Promise<Report> {
      isOver = true
      await working
      const counted = (await session.exists(`/count-${name}`))?.version ?? -1
      const { place, failure } = peer.status()
      const figures = { readCount, failedReads, acknowledged, unknown, failedWrites, counted }
      return { place, failure, sessionState: session.state, longestMs, ...figures }
    },
    async close(): Promise<string> {
      isOver = true
      await peer.close()
      return 'closed'
    },
  }
  process.on('message', (question: keyof typeof answers) => {
    void answers[question]().then((answer) => {
      process.send?.(answer)
      if (question === 'close') process.disconnect?.()
    })
  })
  process.send?.('ready')
}

await work(await share({ id: 1, dir, ensemble: 'standalone' }))
