/**
 * A log that loses power again and again, at any moment, on a disk that keeps no more than POSIX
 * promises. All acknowledged appends must be found, in order, and nothing may be reported as corruption.
 */
import { samePageEnd, type LogRecord, type PageEnd } from '@conclave/core/internal'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { History } from '../suite/history.ts'
import { settled } from '../manual-clock.ts'
import { MemoryFiles, type Tear } from '../memory-files.ts'
import { openLog, readAll, type OpenedLog } from './open-log.ts'

/** The expected content of the log after some appends. */
interface Model {
  readonly ends: readonly PageEnd[]
  readonly start: PageEnd
  readonly acceptedEpoch: number
}

const anyStep = fc.oneof(
  { weight: 6, arbitrary: fc.record({ do: fc.constant('append' as const), pages: fc.nat(3) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('truncate' as const), back: fc.nat(4) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('install' as const) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('wait' as const) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('hold' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('idle' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('purge' as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('close' as const) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant('kill' as const) }) },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constant('crash' as const),
      tear: fc.iterator(fc.boolean(), { minLength: Infinity }),
    }),
  },
)

/** Lets some blocks of the current write reach the disk, and others not. */
function tearBy(blocks: Iterator<boolean>): Tear {
  return (write) => {
    const there: boolean[] = []
    while (there.length < write.length) {
      const isThere = blocks.next().value === true
      for (let count = 0; count < 24 && there.length < write.length; count += 1) there.push(isThere)
    }
    return there
  }
}

class Life {
  files: MemoryFiles
  opened!: OpenedLog
  #seq = 0
  /**
   * The expected content after each append since the log was opened. The first one is the content that
   * was found.
   */
  #models: Model[] = []
  #acknowledged = 0
  #epoch = 1
  #openCount = 0

  constructor(durableWrites: boolean) {
    this.files = new MemoryFiles({ durableWrites })
  }

  async open(): Promise<void> {
    // Another size each time, because an earlier process may have preallocated longer segments.
    const segmentBytes = [500, 3_000, 300, 900, 1][this.#openCount % 5] as number
    this.#openCount += 1
    this.opened = await openLog(this.files, { limits: { segmentBytes, maxWriteBytes: 600 } })
    const { pageEnds, start, acceptedEpoch } = this.opened.log.recovered
    const found = { ends: pageEnds, start, acceptedEpoch }
    if (this.#models.length > 0) this.#check(found)
    const pages = await readAll(this.opened.log)
    expect(pages.map(({ last, crc }) => ({ last, crc }))).toEqual(pageEnds)
    this.#models = [found]
    this.#seq = 0
  }

  get #last(): Model {
    return this.#models.at(-1) as Model
  }

  get #end(): PageEnd {
    return this.#last.ends.at(-1) ?? this.#last.start
  }

  /** Checks that the content is the result of some number of appends, including all acknowledged ones. */
  #check(found: Model): void {
    const possible = this.#models.slice(this.#acknowledged)
    // A purge moves the start. Pages before it may be missing.
    const isFound = possible.some(
      (model) =>
        model.acceptedEpoch === found.acceptedEpoch &&
        (samePageEnd(model.start, found.start) ||
          model.ends.some((end) => samePageEnd(end, found.start))) &&
        JSON.stringify(model.ends.filter(({ last }) => last > found.start.last)) ===
          JSON.stringify(found.ends),
    )
    expect(isFound, 'Z12: every acknowledged append is found again').toBe(true)
  }

  /** Call this when the log stops, since its numbers begin again when it is opened. */
  noteAcknowledged(): void {
    this.#acknowledged = this.opened.told.lastSynced
  }

  append(count: number): void {
    this.#epoch += 1
    const records: LogRecord[] = [{ type: 'accepted-epoch', epoch: this.#nextEpoch(), leader: 1 }]
    const history = new History(this.#nextEpoch(), this.#end)
    const ends = [...this.#last.ends]
    for (let index = 0; index < count; index += 1) {
      const page = history.page(1, 40 * index)
      records.push({ type: 'page', page })
      ends.push({ last: page.last, crc: page.crc })
    }
    this.#add(records, { ...this.#last, ends, acceptedEpoch: this.#nextEpoch() })
  }

  #nextEpoch(): number {
    return Math.max(this.#epoch, this.#last.acceptedEpoch + 1)
  }

  truncate(back: number): void {
    const ends = this.#last.ends.slice(0, Math.max(0, this.#last.ends.length - back))
    const to = ends.at(-1) ?? this.#last.start
    this.#add([{ type: 'truncate', to }], { ...this.#last, ends })
  }

  install(): void {
    const page = new History(this.#nextEpoch(), this.#end).page()
    const at = { last: page.last, crc: page.crc }
    this.#add([{ type: 'snapshot-installed', at }], { ...this.#last, ends: [], start: at })
  }

  #add(records: LogRecord[], model: Model): void {
    this.#seq += 1
    this.opened.log.append(this.#seq, records)
    this.#models.push(model)
  }

  purge(): void {
    this.opened.log.purge(this.#end.last)
  }
}

test.each([true, false])(
  'Z12: acknowledged appends survive a power failure at any time (durable writes: %s)',
  async (durableWrites) => {
    await fc.assert(
      fc.property(fc.array(anyStep, { maxLength: 40 }), async (steps) => {
        const life = new Life(durableWrites)
        await life.open()
        for (const step of steps) {
          switch (step.do) {
            case 'append':
              life.append(step.pages)
              break
            case 'truncate':
              life.truncate(step.back)
              break
            case 'install':
              life.install()
              break
            case 'purge':
              life.purge()
              break
            case 'hold':
              life.files.hold()
              break
            case 'wait':
              await settled()
              break
            case 'idle':
              life.files.release()
              await settled()
              life.opened.clock.pass(1000)
              life.opened.clock.pass(1000)
              break
            case 'close':
              life.files.release()
              await life.opened.log.close()
              life.noteAcknowledged()
              await life.open()
              break
            case 'kill':
              life.noteAcknowledged()
              life.files = life.files.kill()
              await life.open()
              break
            case 'crash':
              life.noteAcknowledged()
              life.files = life.files.crash(
                tearBy(step.tear),
                () => step.tear.next().value === true,
              )
              await life.open()
              break
          }
          expect(life.opened.told.failures).toEqual([])
        }
      }),
      { numRuns: 200 },
    )
  },
)
