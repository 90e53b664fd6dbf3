/** The format of Temporal's values. values.test.ts passes one through each recipe. */
import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { Packr } from 'msgpackr/index-no-eval'
import { expect, onTestFinished, test } from 'vitest'
import { packValue, unpackValue } from '../../src/support/encoding/message-pack.ts'

const to = { what: 'the value', maxBytes: 100_000, remedy: '' }
const back = (value: unknown): unknown => unpackValue(packValue(value, to))

/** Replaces each value of Temporal by all that tells it from another. */
function described(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || value instanceof Date) return value
  if (value instanceof Temporal.Duration)
    return ['Duration', String(value), value.seconds, value.milliseconds, value.nanoseconds]
  if (value instanceof Temporal.ZonedDateTime) return [String(value), value.epochNanoseconds]
  const tag = Object.prototype.toString.call(value)
  if (tag.includes('Temporal')) return [tag, (value as Temporal.Instant).toJSON()]
  return Object.entries(value).map(([key, field]) => [key, described(field)])
}

const samples = [
  Temporal.Instant.from('-000100-01-01T00:00:00.000000001Z'),
  // The second time that the clocks show this hour.
  Temporal.ZonedDateTime.from('2027-10-31T02:30+01:00[Europe/Berlin]'),
  // The offset was -00:44:30.
  Temporal.Instant.from('1970-01-01T12:00Z').toZonedDateTimeISO('Africa/Monrovia'),
  Temporal.ZonedDateTime.from('2027-01-01T00:00[+05:30][u-ca=japanese]'),
  Temporal.PlainDate.from('2027-02-28').withCalendar('hebrew'),
  Temporal.PlainTime.from('23:59:59.999999999'),
  Temporal.PlainDateTime.from('2027-02-28T12:00'),
  Temporal.PlainYearMonth.from('2027-02'),
  Temporal.PlainMonthDay.from('02-29'),
  Temporal.Duration.from('-P1Y2M3W4DT90M'),
  Temporal.Duration.from({ milliseconds: 1_500, nanoseconds: 2_000 }),
]

test.each(samples)('%s comes back equal', (value) => {
  expect(described(back(value))).toEqual(described(value))
})

test('values of Temporal keep their places among strings that look the same, and among escaped ones', async () => {
  const texts = fc.constantFrom(
    '',
    '7',
    '__proto__',
    '\ud83d',
    '\ufeff'.padEnd(70),
    String(samples[0]),
  )
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { maxDepth: 4 },
      fc.oneof(texts, fc.constantFrom<unknown>(...samples, 1, null, new Date(0), Buffer.of(1))),
      fc.array(tie('tree'), { maxLength: 4 }),
      fc.array(fc.tuple(texts, tie('tree')), { maxLength: 4 }).map(Object.fromEntries),
    ),
  }))
  const property = fc.property(tree, (value) => {
    expect(described(back(value))).toEqual(described(value))
  })

  await fc.assert(property, { seed: 7, numRuns: 300 })
})

test('they are found in instances, in the results of toJSON, and in another realm', () => {
  const [at] = samples
  class Row {
    readonly parse = Number
    readonly name = 'a'
    readonly at = at
  }
  const foreign: unknown = runInNewContext("Temporal.PlainTime.from('12:00')")
  const value = [{ toJSON: () => 'text' }, new Row(), { toJSON: () => ({ at }) }, foreign]

  expect(described(back(value))).toEqual(described(['text', { name: 'a', at }, { at }, foreign]))
})

test('the stored bytes stay, and a reader without the marks sees strings', () => {
  const value = ['12:00:00', Temporal.PlainTime.from('12:00')]
  const bytes = Buffer.from(packValue(value, to))

  expect(bytes.toString('latin1')).toBe('\xc9\0\0\0\x07i[[1,3]]\x92\xa812:00:00\xa812:00:00')
  expect(new Packr({ useRecords: false }).unpack(bytes)).toEqual(['12:00:00', '12:00:00'])
})

test('an object that only has the tag of such a class is refused, because no reader could restore it', () => {
  const at = Object.create({
    [Symbol.toStringTag]: 'Temporal.Instant',
    toJSON: () => 'soon',
  }) as object

  expect(() => packValue({ at }, to)).toThrow('its field at cannot be read')
})

test('a build of Node without Temporal says what it lacks', () => {
  const bytes = packValue({ at: Temporal.PlainTime.from('12:00') }, to)
  const builtIn = Object.getOwnPropertyDescriptor(globalThis, 'Temporal')!
  Reflect.deleteProperty(globalThis, 'Temporal')
  onTestFinished(() => void Object.defineProperty(globalThis, 'Temporal', builtIn))

  expect(() => unpackValue(bytes)).toThrow(
    expect.objectContaining({
      code: 'UNIMPLEMENTED',
      message: expect.stringContaining(
        'PlainTime, but this build of Node has no Temporal',
      ) as string,
    }),
  )
})

test('a subclass of a built-in class is stored only by a toJSON of its own', () => {
  class Link extends URL {}
  class Address extends URL {
    override toJSON(): string {
      return this.host
    }
  }

  expect(() => back(new Link('https://shop.test/'))).toThrow('is an object of the class URL')
  expect(back(new Address('https://shop.test/'))).toBe('shop.test')
})
