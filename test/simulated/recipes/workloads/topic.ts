/**
 * Members publish to two topics and subscribe, also slowly and from offsets. `all` keeps everything, `short` very little.
 *
 * Safety: one order for all, in which each sender's messages are once and ascending; no loss without a gap, and no gap
 * in `all`; a refused message never arrives. Liveness: after the faults, every subscriber gets a last message, and
 * retention empties `short`.
 */
import { join, type App, type Topic, type TopicEvent } from 'conclave/recipes'
import { entropyOf, type Member, type Recipe, type Run } from '../recipe.ts'

type Message = readonly [sender: number, number: number, ballast: string]

const retentions = { all: {}, short: { maxBytes: 16_384, maxAgeMs: 4_000 } }
const memberCount = 3
const last = -1

/** What was published to one topic, and what its subscribers have got. */
class Ledger {
  readonly #run: Run
  readonly #name: string
  /** The message at each offset, from publishers and subscribers. */
  readonly #messages = new Map<string, string>()
  readonly #refused = new Set<string>()
  readonly #readings: { readonly from: string; readonly events: TopicEvent<Message>[] }[] = []

  constructor(run: Run, name: string) {
    this.#run = run
    this.#name = name
  }

  onMessage(offset: string, [sender, number]: Message): void {
    const message = `${sender}:${number}`
    this.#require((this.#messages.get(offset) ?? message) === message, `${offset} has one message`)
    this.#messages.set(offset, message)
  }

  onRefused([sender, number]: Message): void {
    this.#refused.add(`${sender}:${number}`)
  }

  /** Returns the function that notes the events of one subscriber. */
  reading(from: string): (event: TopicEvent<Message>) => void {
    const events: TopicEvent<Message>[] = []
    this.#readings.push({ from, events })
    return (event) => {
      this.#require(event.offset >= (events.at(-1)?.offset ?? from), 'offsets ascend')
      if (event.type === 'message') this.onMessage(event.offset, event.message)
      else this.#require(this.#name !== 'all', `no gap (${event.reason}) without retention`)
      events.push(event)
    }
  }

  check(): void {
    const offsets = [...this.#messages.keys()].sort()
    const newest = new Map<number, number>()
    for (const message of offsets.map((offset) => this.#messages.get(offset) ?? '')) {
      const [sender = 0, number = 0] = message.split(':').map(Number)
      this.#require(!this.#refused.has(message), `${message} was refused, and never arrives`)
      if (number === last) continue
      this.#require(
        number > (newest.get(sender) ?? -1),
        `${message} is once, in its sender's order`,
      )
      newest.set(sender, number)
    }
    this.#require(newest.size === memberCount, 'every member has published')
    for (const { from, events } of this.#readings) {
      let previous = from
      for (const { type, offset } of events) {
        const next = offsets.find((one) => one > previous)
        this.#require(type === 'gap' || offset === next, `${next} follows ${previous}, or a gap`)
        previous = offset
      }
    }
  }

  #require(condition: boolean, invariant: string): void {
    this.#run.require(condition, `${this.#name}: ${invariant}`)
  }
}

export const recipe: Recipe = (run) => {
  const ledgers = { all: new Ledger(run, 'all'), short: new Ledger(run, 'short') }
  let readingCount = 2 * memberCount

  const use = async (member: Member, app: App, name: 'all' | 'short'): Promise<void> => {
    const topic = app.topic<Message>(name, retentions[name])
    const reading = read(member, topic, ledgers[name]).then(() => (readingCount -= 1))
    await write(member, topic, ledgers[name], run)
    // Again and again, because `short` may delete it before a slow subscriber has it.
    for (;;) {
      if (readingCount === 0) break
      await topic.publish([member.id, last, '']).catch(() => undefined)
      await member.clock.sleep(1_000)
    }
    await reading
  }

  return {
    work: async (member) => {
      const { clock, random } = member
      const app = await join(() => member.connect(), '/app', { clock, entropy: entropyOf(random) })
      await Promise.all([use(member, app, 'all'), use(member, app, 'short')])
      await clock.sleep(12_000)
      await app.close()
    },
    check: async (session) => {
      ledgers.all.check()
      ledgers.short.check()
      await session.sync()
      const count = await session.countDescendants('/app/topics/short')
      run.require(count === 1, `retention leaves one empty segment, and not ${count} znodes`)
    },
  }
}

async function write(
  { id, clock, random, quiet }: Member,
  topic: Topic<Message>,
  ledger: Ledger,
  run: Run,
): Promise<void> {
  const calls: Promise<void>[] = []
  const publish = async (message: Message): Promise<void> => {
    const call = random.chance(0.1) ? { timeoutMs: random.integer(1, 500) } : undefined
    try {
      const offset = await topic.publish(message, call)
      run.note(`${topic.path} ${id}:${message[1]} is ${offset}`)
      ledger.onMessage(offset, message)
    } catch (error) {
      const { code, outcome } = error as { code: string; outcome: string }
      run.note(`${topic.path} ${id}:${message[1]} failed: ${code}, ${outcome}`)
      run.require(['TIMEOUT', 'RESULT_LOST'].includes(code), `no ${String(error)}`)
      if (outcome === 'not-applied') ledger.onRefused(message)
    }
  }
  const send = (): number =>
    calls.push(publish([id, calls.length, 'x'.repeat(random.integer(0, 600))]))
  while (!quiet.aborted) {
    for (let count = random.integer(1, 3); count > 0; count -= 1) send()
    await clock.sleep(random.chance(0.3) ? random.integer(0, 2) : random.integer(1, 800))
  }
  await Promise.all(calls)
  await topic.publish([id, calls.length, ''], { timeoutMs: 60_000 }).then(
    (offset) => ledger.onMessage(offset, [id, calls.length, '']),
    () => undefined,
  )
}

/** Reads until it has a last message. Pauses, and continues in a new subscription. */
async function read(
  { clock, random }: Member,
  topic: Topic<Message>,
  ledger: Ledger,
): Promise<void> {
  let events = await topic.subscribe({ timeoutMs: 120_000 })
  const note = ledger.reading(events.offset)
  for (;;) {
    const { value: event } = await events.next()
    if (event === undefined) throw new Error('a subscription has ended by itself')
    note(event)
    if (event.type === 'message' && event.message[1] === last) break
    if (!random.chance(0.02)) continue
    await events.return()
    await clock.sleep(random.integer(1, random.chance(0.3) ? 8_000 : 100))
    events = await topic.subscribe({ since: event.offset, timeoutMs: 120_000 })
  }
  await events.return()
}
