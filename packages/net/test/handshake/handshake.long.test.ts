import { randomBytes } from 'node:crypto'
import { noEnvironment, type Environment } from '@conclave/core/internal'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { encodeFrame, type Frame } from '../../src/frame.ts'
import {
  AcceptorHandshake,
  agreeOnVersion,
  DiallerHandshake,
  protocolVersions,
  type HandshakeSelf,
  type HandshakeStep,
} from '../../src/handshake/handshake.ts'
import { decodeHello, encodeHello, encodeRefusal, type Purpose } from '../../src/handshake/hello.ts'
import { maxHandshakeBytes } from '../../src/limits.ts'
import { describeRefusal } from '../../src/refusal.ts'

let drawn = 0
/** Returns other bytes each time, but the same ones in every run. */
function random(length: number): Uint8Array {
  drawn += 1
  return Uint8Array.from({ length }, (_, index) => (drawn * 37 + index * 11) % 256)
}

interface SelfOptions {
  readonly ensembleId?: number
  readonly secret?: string
  readonly otherSecrets?: readonly string[]
  readonly versions?: readonly [number, number]
  readonly needsTls?: boolean
  readonly directoryId?: string | undefined
  readonly environment?: Environment | undefined
  /** The directory that its configuration binds the number 3 to. */
  readonly third?: string
}

function selfOf(id: number, options: SelfOptions = {}): HandshakeSelf {
  const { ensembleId = 7, secret = 'shared', versions = [1, 1] } = options
  const { directoryId, third } = options
  const members = third === undefined ? [] : [{ id: 3, role: 'voter', directoryId: third } as const]
  return {
    identity: { id, ensembleId, configuration: { ensembleId, version: id, members }, directoryId },
    environment: options.environment,
    versions: { min: versions[0], max: versions[1] },
    needsTls: options.needsTls ?? true,
    tlsFaultOf: () => null,
    boot: id.toString(16).padStart(16, '0'),
    secret: Buffer.from(secret),
    otherSecrets: (options.otherSecrets ?? []).map((other) => Buffer.from(other)),
    random,
  }
}

interface Meeting {
  readonly dialler?: SelfOptions
  readonly acceptor?: SelfOptions
  readonly diallerId?: number
  readonly acceptorId?: number
  /** The peer that the dialler wants to reach. */
  readonly wanted?: number
  readonly purpose?: Purpose
  readonly listed?: readonly number[]
  /** Returns what arrives in place of a frame. */
  readonly inTransit?: (frame: Frame, turn: number) => Frame
}

interface Outcome {
  readonly dialler: HandshakeStep
  readonly acceptor: HandshakeStep
  /** All frames, in the order in which they were sent. */
  readonly frames: readonly Frame[]
}

/** Runs both sides until neither has more to send. */
function meet(meeting: Meeting = {}): Outcome {
  const { diallerId = 3, acceptorId = 1, wanted = acceptorId, purpose = 'data' } = meeting
  const dialler = new DiallerHandshake(selfOf(diallerId, meeting.dialler), wanted, purpose, 5)
  const acceptor = new AcceptorHandshake(selfOf(acceptorId, meeting.acceptor), (peer) =>
    (meeting.listed ?? [1, 2, 3]).includes(peer),
  )
  const frames: Frame[] = [dialler.open()]
  let atDialler: HandshakeStep = { type: 'continue', frame: dialler.open() }
  let atAcceptor: HandshakeStep = atDialler
  for (let turn = 0; ; turn += 1) {
    const last = meeting.inTransit?.(frames.at(-1)!, turn) ?? frames.at(-1)!
    const step = turn % 2 === 0 ? acceptor.onFrame(last) : dialler.onFrame(last)
    if (turn % 2 === 0) atAcceptor = step
    else atDialler = step
    if (step.frame === null) return { dialler: atDialler, acceptor: atAcceptor, frames }
    frames.push(step.frame)
  }
}

/** Returns the result of both sides: a code, or `done`. */
function endOf({ dialler, acceptor }: Outcome): string[] {
  return [dialler, acceptor].map((step) =>
    step.type === 'refused' ? `${step.facts.code} by ${step.facts.by}` : step.type,
  )
}

describe('the start of TLS', () => {
  const current: SelfOptions = { versions: [9, 10] }
  const between = (meeting: Meeting): Outcome =>
    meet({ dialler: current, acceptor: current, ...meeting })
  const namesOf = ({ frames }: Outcome): string => frames.map(({ name }) => name).join(' ')

  test.each<Purpose>(['data', 'liveness', 'relay', 'probe', 'client', 'relay-client'])(
    'precedes the welcome on a connection for %s',
    (purpose) => {
      const outcome = between({ purpose, acceptor: { ...current, directoryId: 'ab'.repeat(16) } })

      expect(namesOf(outcome)).toBe('hello challenge proof start-tls proof welcome')
      expect(endOf(outcome)).toEqual(['done', 'done'])
    },
  )

  const [withoutSecret, withTls] = [
    { ...current, secret: '' },
    { ...current, needsTls: false },
  ]
  test.each<[string, Meeting]>([
    ['without a secret', { dialler: withoutSecret, acceptor: withoutSecret }],
    ['with the option tls', { dialler: withTls, acceptor: withTls }],
  ])('is left out %s', (_, meeting) => {
    const outcome = between(meeting)

    expect(namesOf(outcome)).toBe('hello challenge proof welcome')
    expect(endOf(outcome)).toEqual(['done', 'done'])
  })

  test.each([[[0]], [[1]], [[0, 1]]])('is not avoided by older versions in frames %j', (turns) => {
    const inTransit = (frame: Frame, turn: number): Frame => {
      if (!turns.includes(turn)) return frame
      const older = { ...decodeHello(frame.body)!, versions: { min: 1, max: 9 } }
      return { ...frame, body: encodeHello(older) }
    }

    expect(endOf(between({ inTransit }))).toEqual(['WRONG_SECRET by them', 'WRONG_SECRET by us'])
  })

  test('is not avoided by a welcome in its place', () => {
    const inTransit = (frame: Frame): Frame =>
      frame.name === 'start-tls' ? { ...frame, name: 'welcome' } : frame

    expect(endOf(between({ inTransit }))).toEqual(['NOT_A_PEER by us', 'start-tls'])
  })

  test('is followed by new proofs: neither an overheard one counts, nor that of another connection', () => {
    const [, , , , ...ofAnother] = between({}).frames
    const replacing = (at: number, bodyOf: (earlier: Frame[]) => Uint8Array): string[] => {
      const seen: Frame[] = []
      const inTransit = (frame: Frame, turn: number): Frame => {
        seen.push(frame)
        return turn === at ? { ...frame, body: bodyOf(seen) } : frame
      }
      return endOf(between({ inTransit }))
    }
    const ofDialler = ['ENCRYPTION_FAILED by them', 'ENCRYPTION_FAILED by us']
    const ofAcceptor = ['WRONG_SECRET by us', 'WRONG_SECRET by them']

    expect(replacing(4, (seen) => seen[2]!.body)).toEqual(ofDialler)
    expect(replacing(4, () => ofAnother[0]!.body)).toEqual(ofDialler)
    expect(replacing(5, (seen) => seen[3]!.body)).toEqual(ofAcceptor)
    expect(replacing(5, () => ofAnother[1]!.body)).toEqual(ofAcceptor)
  })
})

describe('the handshake', () => {
  test('two peers with the same secret accept each other', () => {
    const { dialler, acceptor, frames } = meet({ dialler: { ensembleId: 0 } })

    expect(frames.map(({ name }) => name)).toEqual([
      'hello',
      'challenge',
      'proof',
      'start-tls',
      'proof',
      'welcome',
    ])
    if (dialler.type !== 'done' || acceptor.type !== 'done') expect.fail('both are done')
    expect(dialler.remote).toMatchObject({
      version: 1,
      hello: { from: 1, to: 3, ensembleId: 7, configurationVersion: 1, purpose: 'data' },
    })
    expect(acceptor.remote).toMatchObject({
      version: 1,
      hello: { from: 3, to: 1, ensembleId: 0, configurationVersion: 3, purpose: 'data' },
    })
    expect(acceptor.remote.hello.incarnation).toEqual({ boot: '0000000000000003', counter: 5 })
    expect(dialler.remote.hello.incarnation).toEqual({ boot: '0000000000000001', counter: 5 })
  })

  test('an acceptor that knows several secrets answers with the one of the dialler', () => {
    const outcome = meet({
      dialler: { secret: 'old' },
      acceptor: { secret: 'new', otherSecrets: ['old'] },
    })

    expect(endOf(outcome)).toEqual(['done', 'done'])
  })

  test('all its frames are far below the limit for strangers', () => {
    for (const { name, body } of meet().frames) {
      expect(encodeFrame(name, body).length, name).toBeLessThan(maxHandshakeBytes / 4)
    }
  })

  test.each<[string, Meeting, string, string]>([
    [
      'another secret',
      { dialler: { secret: 'other' } },
      'WRONG_SECRET by them',
      'WRONG_SECRET by us',
    ],
    [
      'no secret, where one is needed',
      { dialler: { secret: '' } },
      'WRONG_SECRET by them',
      'WRONG_SECRET by us',
    ],
    [
      'a secret, where none is expected',
      { acceptor: { secret: '' } },
      'WRONG_SECRET by them',
      'WRONG_SECRET by us',
    ],
    [
      'another ensemble',
      { dialler: { ensembleId: 8 } },
      'OTHER_ENSEMBLE by them',
      'OTHER_ENSEMBLE by us',
    ],
    [
      'F1: a number that is bound to another directory',
      { dialler: { directoryId: 'a'.repeat(32) }, acceptor: { third: 'b'.repeat(32) } },
      'REPLACED by them',
      'REPLACED by us',
    ],
    [
      'a probe of a listed peer',
      { purpose: 'probe' },
      'NO_DISCOVERY by them',
      'NO_DISCOVERY by us',
    ],
    [
      'a probe with another secret',
      { purpose: 'probe', dialler: { secret: 'other' }, acceptor: { directoryId: 'a'.repeat(32) } },
      'WRONG_SECRET by them',
      'WRONG_SECRET by us',
    ],
    [
      'versions that are too new',
      { dialler: { versions: [2, 3] } },
      'VERSION_MISMATCH by them',
      'VERSION_MISMATCH by us',
    ],
    [
      'versions that are too old',
      { acceptor: { versions: [2, 3] } },
      'VERSION_MISMATCH by them',
      'VERSION_MISMATCH by us',
    ],
    [
      'a guest with another secret',
      { listed: [], dialler: { secret: 'other' } },
      'WRONG_SECRET by them',
      'WRONG_SECRET by us',
    ],
    [
      'a knock of a peer that is not listed',
      { listed: [], purpose: 'knock', diallerId: 1, acceptorId: 3 },
      'STRANGER by them',
      'STRANGER by us',
    ],
    ['our own id', { diallerId: 1 }, 'OWN_ID by them', 'OWN_ID by us'],
    ['the address of another peer', { wanted: 2 }, 'WRONG_PEER by them', 'WRONG_PEER by us'],
    [
      'a smaller id that dials',
      { diallerId: 1, acceptorId: 3 },
      'NOT_A_PEER by them',
      'NOT_A_PEER by us',
    ],
    ['a larger id that knocks', { purpose: 'knock' }, 'NOT_A_PEER by them', 'NOT_A_PEER by us'],
  ])('refuses %s, and both sides learn why', (_, meeting, atDialler, atAcceptor) => {
    expect(endOf(meet(meeting))).toEqual([atDialler, atAcceptor])
  })

  test.each<[string, Meeting]>([
    ['no secret on either side', { dialler: { secret: '' }, acceptor: { secret: '' } }],
    ['a peer without an ensemble', { acceptor: { ensembleId: 0 } }],
    ['two peers without an ensemble', { dialler: { ensembleId: 0 }, acceptor: { ensembleId: 0 } }],
    ['version ranges that meet', { dialler: { versions: [1, 2] }, acceptor: { versions: [2, 4] } }],
    ['a smaller id that knocks', { diallerId: 1, acceptorId: 3, purpose: 'knock' }],
    ['the other lane', { purpose: 'liveness' }],
  ])('accepts %s', (_, meeting) => {
    expect(endOf(meet(meeting))).toEqual(['done', 'done'])
  })

  test('the highest version in both ranges is used', () => {
    expect(agreeOnVersion({ min: 1, max: 4 }, { min: 2, max: 3 })).toBe(3)
    expect(agreeOnVersion({ min: 2, max: 2 }, { min: 1, max: 2 })).toBe(2)
    expect(agreeOnVersion({ min: 3, max: 4 }, { min: 1, max: 2 })).toBeNull()
  })

  test.each(['dialler', 'acceptor'])('a %s of 0.11.0 is refused', (side) => {
    const current = { versions: [protocolVersions.min, protocolVersions.max] } as const
    const outcome = meet({ dialler: current, acceptor: current, [side]: { versions: [9, 10] } })

    expect(endOf(outcome)).toEqual(['VERSION_MISMATCH by them', 'VERSION_MISMATCH by us'])
  })

  test('the reason on each side names the versions of both', () => {
    const { dialler, acceptor } = meet({ dialler: { versions: [2, 3] } })
    const words = [dialler, acceptor].map((step) =>
      step.type === 'refused' ? describeRefusal(step.facts, 'h:1') : '',
    )

    expect(words[0]).toMatch(
      /before 0.13.0, which speaks version 1 of the protocol, we speak versions 2 to 3; upgrade it to 0.13.0 \(commit 820ccabc\) first/,
    )
    expect(words[1]).toMatch(/speaks versions 2 to 3 of the protocol, we speak version 1; upgrade/)
  })
})

describe('an attacker without the secret', () => {
  const diallerOf = (id = 3) => new DiallerHandshake(selfOf(id), 1, 'data', 5)
  const acceptorOf = (id = 1) => new AcceptorHandshake(selfOf(id), () => true)
  const expectRefused = (step: HandshakeStep): void => {
    expect(step.type === 'refused' ? step.facts.by : step.type).toBe('us')
  }

  test('learns no proof of ours by dialling, since the dialler proves itself first', () => {
    const acceptor = acceptorOf()
    const dialler = diallerOf()

    const challenge = acceptor.onFrame(dialler.open())

    expect(challenge.frame?.name).toBe('challenge')
    expectRefused(acceptor.onFrame({ name: 'proof', body: new Uint8Array(32) }))
  })

  test('cannot replay recorded frames, since the nonce is another one', () => {
    const overheard = meet().frames
    const acceptor = acceptorOf()
    const dialler = diallerOf()

    acceptor.onFrame(overheard[0]!)
    expectRefused(acceptor.onFrame(overheard[2]!))
    expectRefused(dialler.onFrame(overheard[3]!))
    const second = diallerOf()
    second.onFrame(overheard[1]!)
    expectRefused(second.onFrame(overheard[3]!))
  })

  test('cannot send our own proof back to us', () => {
    const dialler = diallerOf()
    const acceptor = acceptorOf()

    const challenge = acceptor.onFrame(dialler.open()).frame!
    const proof = dialler.onFrame(challenge).frame!

    expectRefused(dialler.onFrame({ name: 'welcome', body: proof.body }))
  })

  test('cannot connect our dialler to our own listener', () => {
    const dialler = diallerOf()
    const own = new AcceptorHandshake(selfOf(3), () => true)

    const step = own.onFrame(dialler.open())

    expect(step.type === 'refused' && step.facts.code).toBe('OWN_ID')
    const hello = decodeHello(dialler.open().body)!
    const turned = encodeHello({ ...hello, from: 1, to: 3 })
    const second = new AcceptorHandshake(selfOf(3), () => true).onFrame({
      name: 'hello',
      body: turned,
    })
    expectRefused(second)
    expectRefused(diallerOf().onFrame({ name: 'challenge', body: dialler.open().body }))
  })

  test.each<[string, number, (byte: number) => number]>([
    ['its versions', 11, () => 9],
    ['its purpose', 12, () => 0],
    ['its ensemble', 23, () => 1],
    ['its configuration', 31, (byte) => byte + 1],
    ['its boot', 33, () => 1],
    ['its counter', 43, (byte) => byte + 1],
    ['its nonce', 50, (byte) => byte ^ 1],
    ['the bytes that a later version adds', 76, () => 1],
  ])('cannot change %s in transit, in either direction', (_, at, changed) => {
    const change = ({ name, body }: Frame): Frame => {
      const bytes = Buffer.concat([body, Buffer.alloc(at < body.length ? 0 : 1)])
      bytes[at] = changed(bytes[at] ?? 0)
      return { name, body: bytes }
    }

    const dialler = new DiallerHandshake(selfOf(3, { ensembleId: 0 }), 1, 'data', 5)
    const acceptor = new AcceptorHandshake(selfOf(1, { ensembleId: 0 }), () => true)
    const challenge = acceptor.onFrame(change(dialler.open())).frame!
    const step = dialler.onFrame(challenge)
    if (step.type === 'continue') expectRefused(acceptor.onFrame(step.frame))
    else expectRefused(step)

    const second = new DiallerHandshake(selfOf(3, { ensembleId: 0 }), 1, 'data', 5)
    const honest = new AcceptorHandshake(selfOf(1, { ensembleId: 0 }), () => true)
    const answer = second.onFrame(change(honest.onFrame(second.open()).frame!))
    if (answer.type === 'continue') expectRefused(honest.onFrame(answer.frame))
    else expectRefused(answer)
  })

  test('is refused for any frame out of turn', () => {
    const { frames } = meet()
    const [hello, challenge, proof, welcome] = frames as [Frame, Frame, Frame, Frame]

    for (const frame of [challenge, proof, welcome]) expectRefused(acceptorOf().onFrame(frame))
    for (const frame of [hello, proof, welcome]) expectRefused(diallerOf().onFrame(frame))
    const acceptor = acceptorOf()
    acceptor.onFrame(hello)
    expectRefused(acceptor.onFrame(hello))
  })

  test.each([
    ['nothing', Buffer.alloc(0)],
    ['another magic', Buffer.alloc(100, 'X')],
    [
      'a hello that is cut short',
      Buffer.from(encodeHello(decodeHello(meet().frames[0]!.body)!)).subarray(0, 75),
    ],
    ['an ensemble id that is not safe', hackedHello(16, 0xff)],
    ['a configuration version that is not safe', hackedHello(24, 0xff)],
    ['a purpose that does not exist', hackedHello(12, 4)],
    ['the peer 0', hackedHello(13, 0)],
    ['a lowest version above the highest', hackedHello(8, 9)],
  ])('gets no answer to %s', (_, body) => {
    const step = acceptorOf().onFrame({ name: 'hello', body })

    expect(step.type === 'refused' && step.facts.code).toBe('NOT_A_PEER')
    expect(step.frame).toBeNull()
  })

  function hackedHello(at: number, value: number): Buffer {
    const body = Buffer.from(meet().frames[0]!.body)
    body[at] = value
    return body
  }
})

describe.each<[Purpose, Meeting]>([
  ['data', {}],
  ['probe', { diallerId: 0, wanted: 0 }],
  ['client', { diallerId: 0, wanted: 0 }],
])('with the purpose %s', (purpose, ids) => {
  const acceptor = { directoryId: 'ab'.repeat(16) }
  const meeting = { ...ids, purpose, acceptor }

  test('a dialler gets in if, and only if, it has one of the secrets', async () => {
    const secrets = fc.constantFrom('', 'a', 'b', 'ab', 'shared')
    await fc.assert(
      fc.property(
        secrets,
        secrets,
        fc.array(secrets, { maxLength: 2 }),
        (given, secret, others) => {
          // The options refuse a list with an empty secret.
          const otherSecrets = secret === '' ? [] : others.filter((one) => one !== '')
          const outcome = meet({
            ...meeting,
            dialler: { secret: given },
            acceptor: { ...acceptor, secret, otherSecrets },
          })
          const isKnown = [secret, ...otherSecrets].includes(given)

          expect(endOf(outcome)).toEqual(
            isKnown ? ['done', 'done'] : ['WRONG_SECRET by them', 'WRONG_SECRET by us'],
          )
          if (isKnown) expect(outcome.acceptor).toMatchObject({ remote: { hello: { purpose } } })
        },
      ),
    )
  })

  test('no bit of any frame can change in transit, so a probe cannot be turned into a client', () => {
    for (const [changedTurn, { body }] of meet(meeting).frames.entries()) {
      for (let bit = 0; bit < 8 * body.length; bit += 1) {
        const inTransit = (frame: Frame, turn: number): Frame => {
          const bytes = Buffer.from(frame.body)
          if (turn === changedTurn) bytes[bit >> 3]! ^= 1 << (bit & 7)
          return { ...frame, body: bytes }
        }
        expect(
          endOf(meet({ ...meeting, inTransit })),
          `frame ${changedTurn}, bit ${bit}`,
        ).not.toContain('done')
      }
    }
  })

  test('recorded frames, in any order, let nobody in', async () => {
    const recorded = fc.array(fc.constantFrom(...meet(meeting).frames), { maxLength: 6 })
    await fc.assert(
      fc.property(recorded, (frames) => {
        const later = new AcceptorHandshake(
          { ...selfOf(1, acceptor), random: randomBytes },
          () => true,
        )
        expect(frames.map((frame) => later.onFrame(frame).type)).not.toContain('done')
      }),
    )
  })
})

test('a listed member refuses a client', () => {
  expect(endOf(meet({ diallerId: 0, wanted: 0, purpose: 'client' }))).toEqual([
    'NO_DISCOVERY by them',
    'NO_DISCOVERY by us',
  ])
})

describe('a hello', () => {
  test('is read as it was written, even if a later version has added bytes', () => {
    const hello = decodeHello(meet().frames[0]!.body)!

    expect(decodeHello(encodeHello(hello))).toEqual(hello)
    expect(decodeHello(Buffer.concat([encodeHello(hello), Buffer.from('more')]))).toEqual(hello)
  })

  test('a refusal for an unknown reason is accepted as a refusal', () => {
    const dialler = new DiallerHandshake(selfOf(3), 1, 'data', 1)
    const body = Uint8Array.from(encodeRefusal('STRANGER', { min: 1, max: 9 }))
    body[0] = 200

    const step = dialler.onFrame({ name: 'refusal', body })
    const short = dialler.onFrame({ name: 'refusal', body: body.subarray(0, 1) })

    expect(step.type === 'refused' && step.facts).toMatchObject({
      code: 'UNKNOWN_REASON',
      by: 'them',
      theirVersions: { min: 1, max: 9 },
    })
    expect(short.type === 'refused' && short.facts.theirVersions).toBeNull()
  })
})

describe('U25: an environment', () => {
  const [first, second] = ['a', 'b'].map((id) => ({ ...noEnvironment, platform: 'Railway', id }))
  const preview = { ...noEnvironment, preview: '17' }
  const directoryId = 'ab'.repeat(16)

  test.each([
    ['a preview', preview, noEnvironment, false, false],
    ['the same preview', preview, preview, true, true],
    ['another preview', { ...preview, preview: '18' }, preview, false, false],
    ['a visitor of a preview', noEnvironment, preview, false, true],
    ['a duplicate', second, first, false, false],
    ['the same', first, first, true, true],
    ['one that states none', noEnvironment, first, true, true],
    ['another platform', { ...second!, platform: 'Heroku' }, first, true, true],
    ['0.13.0, at a preview', undefined, preview, true, true],
    ['a preview, at 0.13.0', preview, undefined, true, true],
  ])('decides on the connections of %s', (_, own, service, asPeer, asClient) => {
    const endOf = (purpose: Purpose): string => {
      const acceptor = { environment: service, directoryId }
      const { dialler } = meet({ purpose, dialler: { environment: own }, acceptor })
      return dialler.type === 'refused' ? dialler.facts.code : dialler.type
    }
    const [ofPeer, ofClient] = [asPeer, asClient].map((is) => (is ? 'done' : 'OTHER_ENVIRONMENT'))

    expect((['data', 'liveness', 'relay', 'probe'] as const).map(endOf)).toEqual(
      Array(4).fill(ofPeer),
    )
    expect((['client', 'relay-client'] as const).map(endOf)).toEqual([ofClient, ofClient])
  })

  test.each([undefined, directoryId])('leaves the directory id %s as it is', (id) => {
    const { frames } = meet({ dialler: { environment: first, directoryId: id } })

    expect(decodeHello(frames[0]!.body)?.directoryId).toBe(id)
  })
})
