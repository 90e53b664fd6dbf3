/**
 * Members publish to channels, while listeners come and go, and some are slow. `all` keeps everything, `short` very little.
 *
 * Safety: a listener gets only its route, each sender's messages once and ascending, nothing that was acknowledged
 * before it subscribed, and nothing after its stop. It skips no later message without a gap, and `all` has no gap.
 * Liveness: after the faults, the remaining listeners catch up.
 */
import { join, type Channels } from 'conclave/recipes'
import { entropyOf, type Member, type Recipe, type Run } from '../recipe.ts'

const retentions = { all: {}, short: { maxBytes: 16_384, maxAgeMs: 2_000 } }
const names = ['a', 'a/1', 'b']
const memberCount = 3

/** The message itself is its index in the list of all that were sent. */
interface Sent {
  readonly sender: number
  readonly channel: string
  isAcknowledged: boolean
}

interface Hearing {
  readonly matches: (channel: string) => boolean
  /** The first message that was sent after `subscribe` had resolved. */
  readonly from: number
  readonly events: readonly (number | 'gap')[]
  readonly isStopped: () => boolean
}

class History {
  readonly #run: Run
  readonly #name: string
  readonly #sent: Sent[] = []
  readonly #hearings: Hearing[] = []

  constructor(run: Run, name: string) {
    this.#run = run
    this.#name = name
  }

  async publish(channels: Channels<number>, { id, random }: Member): Promise<void> {
    const sent = { sender: id, channel: names[random.integer(0, 2)] ?? '', isAcknowledged: false }
    try {
      await channels.publish(sent.channel, this.#sent.push(sent) - 1)
      sent.isAcknowledged = true
    } catch (error) {
      this.#require(
        ['TIMEOUT', 'RESULT_LOST'].includes((error as { code: string }).code),
        `no ${String(error)}`,
      )
    }
  }

  /** Returns the function that stops the new listener. */
  async listen(channels: Channels<number>, { clock, random }: Member): Promise<() => void> {
    const [name = '', isPrefix] = [names[random.integer(0, 2)], random.chance(0.5)]
    const matches = (channel: string) => (isPrefix ? channel.startsWith(name) : channel === name)
    const wasAcknowledged = this.#sent.map(({ isAcknowledged }) => isAcknowledged)
    const events: (number | 'gap')[] = []
    let isStopped = false
    const listener = (at: number, channel: string): unknown => {
      this.#require(!isStopped, 'a stopped listener is not called')
      this.#require(channel === this.#sent[at]?.channel && matches(channel), `${at} is of ${name}`)
      this.#require(!wasAcknowledged[at], `${at} is not older than its listener`)
      events.push(at)
      return random.chance(0.2) && clock.sleep(random.integer(1, 200))
    }
    const onGap = (reason: string): void => {
      this.#run.note(`${this.#name}: gap, ${reason}`)
      this.#require(this.#name !== 'all', 'no gap without retention')
      events.push('gap')
    }
    const handle = await channels.subscribe(isPrefix ? { prefix: name } : name, listener, { onGap })
    this.#hearings.push({ matches, from: this.#sent.length, events, isStopped: () => isStopped })
    return () => {
      isStopped = true
      handle.stop()
    }
  }

  check(): void {
    this.#require(
      this.#hearings.some(({ events }) => events.length > 0),
      'somebody hears',
    )
    for (const hearing of this.#hearings)
      for (let sender = 1; sender <= memberCount; sender += 1) this.#checkSender(hearing, sender)
  }

  #checkSender({ matches, from, events, isStopped }: Hearing, sender: number): void {
    const due = this.#sent.flatMap((one, at) =>
      at >= from && one.sender === sender && one.isAcknowledged && matches(one.channel) ? [at] : [],
    )
    const own = events.filter((one) => one === 'gap' || this.#sent[one]?.sender === sender)
    let [last, hasGap] = [-1, false]
    for (const event of isStopped() ? own : [...own, Infinity]) {
      if (event !== 'gap') {
        const skipped = due.find((at) => at > last && at < event)
        this.#require(event > last, `${event} is once, in its sender's order`)
        this.#require(hasGap || skipped === undefined, `${skipped} arrives, or a gap`)
        last = event
      }
      hasGap = event === 'gap'
    }
  }

  #require(condition: boolean, invariant: string): void {
    this.#run.require(condition, `${this.#name}: ${invariant}`)
  }
}

async function use(member: Member, channels: Channels<number>, history: History): Promise<void> {
  const { clock, random, quiet } = member
  const stops = [await history.listen(channels, member)]
  const calls: Promise<unknown>[] = []
  while (!quiet.aborted) {
    calls.push(history.publish(channels, member))
    if (random.chance(0.15))
      calls.push(history.listen(channels, member).then((stop) => stops.push(stop)))
    if (random.chance(0.1)) stops.pop()?.()
    await clock.sleep(random.chance(0.3) ? random.integer(0, 2) : random.integer(1, 1_500))
  }
  await Promise.all(calls)
  await history.listen(channels, member)
}

export const recipe: Recipe = (run) => {
  const histories = { all: new History(run, 'all'), short: new History(run, 'short') }
  const finished = new Set<number>()
  return {
    work: async (member) => {
      const { clock, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      const useOne = (name: 'all' | 'short') =>
        use(member, app.channels(name, retentions[name]), histories[name])
      await Promise.all([useOne('all'), useOne('short')])
      finished.add(member.id)
      while (finished.size < memberCount) await clock.sleep(500)
      await clock.sleep(12_000)
      await app.close()
    },
    check: async () => {
      histories.all.check()
      histories.short.check()
    },
  }
}
