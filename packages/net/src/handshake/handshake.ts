/**
 * The handshake on one connection: two state machines that prove to each other that they know the same
 * secret, and exchange their identities. Pure except for the hash; a connection passes frames to it.
 *
 *   dialler   HELLO      its identity, the peer that it wants to reach, its nonce
 *   acceptor  CHALLENGE  the same from its side, with its own nonce
 *   dialler   PROOF      HMAC-SHA-256 over both, as dialler
 *   acceptor  START-TLS  HMAC-SHA-256 over both, as acceptor. TLS begins, with the certificate that follows from the secret
 *   dialler   PROOF      HMAC-SHA-256 over both, as dialler inside TLS
 *   acceptor  WELCOME    HMAC-SHA-256 over both, as acceptor inside TLS
 *
 * The proofs cover every byte that both have sent: versions (no downgrade), ensemble, ids, configuration
 * versions, purpose, incarnation, nonces (no replay). They also cover the role, and each side's id in its
 * place, so that a proof cannot be sent back to its sender (no reflection). The dialler proves itself
 * first: a stranger who reaches our port learns nothing that helps to guess the secret.
 *
 * The last two proofs never travel in plain text. So they show that both ends of this TLS have made this hello and
 * challenge: nobody can continue an overheard handshake, or swap two connections.
 *
 * Without a secret, and with the option `tls`, the acceptor's first proof is its WELCOME. Each side
 * decides that from its own settings, never from the other's frame. With that option, all of
 * this is inside TLS, and the certificate is checked before the first proof is sent.
 *
 * Either side can answer REFUSAL with a reason instead. No other frame is accepted before WELCOME.
 */
import {
  areApart,
  assert,
  excludes,
  isBoundToOther,
  oldestProtocolVersion,
  protocolVersion,
  type EnsembleId,
  type Environment,
  type PeerId,
} from '@conclave/core/internal'
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { RandomBytes } from '../entropy.ts'
import type { Frame, FrameName } from '../frame.ts'
import {
  decodeHello,
  decodeRefusal,
  encodeHello,
  encodeRefusal,
  hashed,
  isAnonymous,
  isClient,
  nonceBytes,
  type Hello,
  type Purpose,
} from './hello.ts'
import type { RefusalCode, RefusalFacts, VersionRange } from '../refusal.ts'
import type { Identity } from '../transport.ts'

/** The versions of the peers' protocol that this code supports. A link uses the highest that both sides have. */
export const protocolVersions: VersionRange = { min: oldestProtocolVersion, max: protocolVersion }

/** Our side of every handshake. */
export interface HandshakeSelf {
  readonly identity: Identity
  /** Without it, this side neither refuses an environment nor is refused for its own. */
  readonly environment?: Environment | undefined
  readonly versions: VersionRange
  /** A random id of this run of the peer, by which others detect a restart. */
  readonly boot: string
  /** Empty if there is no secret. Then the proofs prove nothing, and only loopback protects the port. */
  readonly secret: Uint8Array
  /** Other secrets that an acceptor accepts, while the secret is being changed. */
  readonly otherSecrets?: readonly Uint8Array[]
  readonly random: RandomBytes
  /** False if the connection has TLS already, or does not leave the process. */
  readonly needsTls: boolean
  /** Returns why TLS does not prove that the other side is that peer; `null` if it does, or need not. */
  readonly tlsFaultOf: (peer: PeerId) => RefusalCode | null
}

/** The hello of the other side, and the version that both use. */
export interface RemoteHello {
  readonly hello: Hello
  readonly version: number
}

export type HandshakeStep =
  /** Send the frame and wait for the next one. */
  | { readonly type: 'continue'; readonly frame: Frame }
  /** Start TLS with this secret. The acceptor sends `frame` before that, and the dialler inside TLS. */
  | { readonly type: 'start-tls'; readonly frame: Frame; readonly secret: Uint8Array }
  /** The other side has proved itself. The acceptor must still send `frame`, its welcome. */
  | { readonly type: 'done'; readonly frame: Frame | null; readonly remote: RemoteHello }
  /**
   * The handshake has failed. `frame` tells the other side; `null` if that side refused us, or is no
   * peer.
   */
  | { readonly type: 'refused'; readonly facts: RefusalFacts; readonly frame: Frame | null }

/** The ids involved if an address belongs to a different peer than expected. */
type Mistaken = Pick<RefusalFacts, 'answeredBy' | 'takenFor'>

/** Returns the highest version in both ranges, or `null`. */
export function agreeOnVersion(a: VersionRange, b: VersionRange): number | null {
  const highest = Math.min(a.max, b.max)
  return highest >= Math.max(a.min, b.min) ? highest : null
}

/** True if both may belong to one ensemble. 0 means none yet, and matches any. */
export function sameEnsemble(a: EnsembleId, b: EnsembleId): boolean {
  return a === b || a === 0 || b === 0
}

/** The side that opens a connection: to a listed peer, or as a probe or client to whichever peer is at an address. */
export class DiallerHandshake {
  readonly #self: HandshakeSelf
  readonly #peer: PeerId
  readonly #hello: Hello
  readonly #helloBytes: Uint8Array
  /** Set by the challenge. Then only the start of TLS is accepted, if it is due, and after that only a welcome. */
  #challenge: { readonly remote: RemoteHello; readonly proofs: Proofs } | null = null
  #isInTls = false

  constructor(self: HandshakeSelf, peer: PeerId, purpose: Purpose, counter: number) {
    this.#self = self
    this.#peer = peer
    this.#hello = introduce(self, { to: peer, purpose, counter })
    this.#helloBytes = encodeHello(this.#hello)
  }

  /** What the other side has claimed in its challenge. Nothing proves it before the handshake is done. */
  get claimed(): Hello | undefined {
    return this.#challenge?.remote.hello
  }

  /** Returns the first frame. */
  open(): Frame {
    return { name: 'hello', body: this.#helloBytes }
  }

  onFrame(frame: Frame): HandshakeStep {
    if (frame.name === 'refusal') return refusedByThem(this.#self, this.#peer, frame.body)
    if (this.#challenge === null) {
      return frame.name === 'challenge' ? this.#onChallenge(frame.body) : this.#refuse('NOT_A_PEER')
    }
    const { remote, proofs } = this.#challenge
    const isTlsDue = !this.#isInTls && encrypts(this.#self)
    if (frame.name !== (isTlsDue ? 'start-tls' : 'welcome')) return this.#refuse('NOT_A_PEER')
    const expected = proofs.of(this.#isInTls ? 'acceptor in tls' : 'acceptor')
    if (!equal(frame.body, expected)) return this.#refuse('WRONG_SECRET')
    if (!isTlsDue) return { type: 'done', frame: null, remote }
    this.#isInTls = true
    const proof: Frame = { name: 'proof', body: proofs.of('dialler in tls') }
    return { type: 'start-tls', frame: proof, secret: proofs.secret }
  }

  /** Checks the acceptor's certificate, version and identity, and answers with our proof. */
  #onChallenge(body: Uint8Array): HandshakeStep {
    const hello = decodeHello(body)
    if (hello === null) return this.#refuse('NOT_A_PEER')
    const tlsFault = this.#self.tlsFaultOf(this.#peer)
    if (tlsFault !== null) return this.#refuse(tlsFault, hello)
    const version = agreeOnVersion(this.#self.versions, hello.versions)
    if (version === null) return this.#refuse('VERSION_MISMATCH', hello)
    const refusal = isAnonymous(this.#hello.purpose) ? null : this.#refuseLink(hello)
    if (refusal !== null) return refusal
    if (hello.to !== this.#self.identity.id || !sameConnection(hello, this.#hello)) {
      return this.#refuse('NOT_A_PEER', hello)
    }
    const proofs = prove(this.#self.secret, version, this.#helloBytes, body)
    this.#challenge = { remote: { hello, version }, proofs }
    return { type: 'continue', frame: { name: 'proof', body: proofs.of('dialler') } }
  }

  /** Refuses the link if the answering peer is not the one that was dialled. */
  #refuseLink(hello: Hello): HandshakeStep | null {
    const { identity } = this.#self
    if (hello.from === identity.id) return this.#refuse('OWN_ID', hello)
    if (hello.from !== this.#peer) {
      return this.#refuse('WRONG_PEER', hello, { answeredBy: hello.from })
    }
    const fault = membershipFaultOf(identity, hello)
    return fault === null ? null : this.#refuse(fault, hello)
  }

  #refuse(code: RefusalCode, hello: Hello | null = null, mistaken: Mistaken = {}): HandshakeStep {
    return refusedByUs(this.#self, { code, peer: this.#peer, hello, mistaken })
  }
}

/** The side that accepts a connection, which may come from a stranger. */
export class AcceptorHandshake {
  readonly #self: HandshakeSelf
  /** Returns true for a peer whose address we know, and which we can therefore dial. */
  readonly #isListed: (peer: PeerId) => boolean
  /** Set by the hello. Then only a proof is accepted. */
  #greeting: {
    readonly remote: RemoteHello
    /** The proofs with each accepted secret. */
    readonly accepted: readonly Proofs[]
  } | null = null
  /** Set when TLS starts: the proofs with the dialler's secret. */
  #inTls: Proofs | null = null

  constructor(self: HandshakeSelf, isListed: (peer: PeerId) => boolean) {
    this.#self = self
    this.#isListed = isListed
  }

  /** The id that the other side has claimed, or 0. */
  get claimed(): PeerId {
    return this.#greeting?.remote.hello.from ?? 0
  }

  onFrame(frame: Frame): HandshakeStep {
    const greeting = this.#greeting
    if (frame.name === 'refusal') return refusedByThem(this.#self, this.claimed, frame.body)
    if (greeting === null) {
      return frame.name === 'hello' ? this.#onHello(frame.body) : this.#refuse('NOT_A_PEER', null)
    }
    const { remote, accepted } = greeting
    const { hello } = remote
    if (frame.name !== 'proof') return this.#refuse('NOT_A_PEER', hello)
    if (this.#inTls !== null) {
      return equal(frame.body, this.#inTls.of('dialler in tls'))
        ? welcome(remote, this.#inTls.of('acceptor in tls'))
        : this.#refuse('ENCRYPTION_FAILED', hello)
    }
    const proofs = accepted.find((one) => equal(frame.body, one.of('dialler')))
    if (proofs === undefined) return this.#refuse('WRONG_SECRET', hello)
    if (!encrypts(this.#self)) return welcome(remote, proofs.of('acceptor'))
    this.#inTls = proofs
    const start: Frame = { name: 'start-tls', body: proofs.of('acceptor') }
    return { type: 'start-tls', frame: start, secret: proofs.secret }
  }

  /** Refuses a peer that has proved itself, because its connection is not needed. */
  refuse(code: RefusalCode): HandshakeStep {
    return this.#refuse(code, this.#greeting?.remote.hello ?? null)
  }

  /**
   * Checks the dialler's certificate, version and identity, and answers with a challenge. A probe or a client
   * has no identity to check.
   */
  #onHello(body: Uint8Array): HandshakeStep {
    const hello = decodeHello(body)
    if (hello === null) return this.#refuse('NOT_A_PEER', null)
    const tlsFault = this.#self.tlsFaultOf(hello.from)
    if (tlsFault !== null) return this.#refuse(tlsFault, hello)
    const { identity, versions } = this.#self
    const version = agreeOnVersion(versions, hello.versions)
    if (version === null) return this.#refuse('VERSION_MISMATCH', hello)
    if (isOfOtherEnvironment(this.#self, hello)) return this.#refuse('OTHER_ENVIRONMENT', hello)
    if (!isAnonymous(hello.purpose)) {
      const refusal = this.#refuseLink(hello)
      if (refusal !== null) return refusal
    } else if (identity.directoryId === undefined) return this.#refuse('NO_DISCOVERY', hello)

    const { purpose, incarnation } = hello
    const answer = introduce(this.#self, { to: hello.from, purpose, counter: incarnation.counter })
    const challenge = encodeHello(answer)
    const { secret, otherSecrets = [] } = this.#self
    this.#greeting = {
      remote: { hello, version },
      accepted: [secret, ...otherSecrets].map((one) => prove(one, version, body, challenge)),
    }
    return { type: 'continue', frame: { name: 'challenge', body: challenge } }
  }

  /** Refuses a link that is meant for another peer, or that the wrong side dials. */
  #refuseLink(hello: Hello): HandshakeStep | null {
    const { identity } = this.#self
    if (hello.from === identity.id) return this.#refuse('OWN_ID', hello)
    if (hello.to !== identity.id || identity.id === 0) {
      return this.#refuse('WRONG_PEER', hello, { takenFor: hello.to })
    }
    const isKnock = hello.purpose === 'knock'
    // Either side may dial a relay.
    if (this.#isListed(hello.from) && hello.purpose !== 'relay') {
      // The larger id dials; the smaller may only *knock* (ask to be dialled). So a pair never makes two links at once.
      const shouldDial = hello.from > identity.id
      if (shouldDial === isKnock) return this.#refuse('NOT_A_PEER', hello)
    } else if (isKnock) {
      // A guest: we do not know its address, so it must dial, even with a smaller id.
      return this.#refuse('STRANGER', hello)
    }
    const fault = membershipFaultOf(identity, hello)
    return fault === null ? null : this.#refuse(fault, hello)
  }

  #refuse(code: RefusalCode, hello: Hello | null, mistaken: Mistaken = {}): HandshakeStep {
    return refusedByUs(this.#self, { code, peer: hello?.from ?? 0, hello, mistaken })
  }
}

/**
 * Checks the ensemble and the directory id. A replaced peer must not take the link of the peer that now has its server
 * id (F1).
 */
function membershipFaultOf(own: Identity, hello: Hello): RefusalCode | null {
  if (!sameEnsemble(own.ensembleId, hello.ensembleId)) return 'OTHER_ENSEMBLE'
  return isBoundToOther(own.configuration, hello.from, hello.directoryId) ? 'REPLACED' : null
}

/** Returns true if the acceptor must refuse the dialler (U25). A client outside of any preview may visit one, but a replica may not. */
function isOfOtherEnvironment({ environment }: HandshakeSelf, hello: Hello): boolean {
  if (environment === undefined || hello.environment === undefined) return false
  return (isClient(hello.purpose) ? excludes : areApart)(hashed(environment), hello.environment)
}

/** Returns true if a connection must start TLS. A list of secrets has no empty one. */
function encrypts({ needsTls, secret }: HandshakeSelf): boolean {
  return needsTls && secret.length > 0
}

function welcome(remote: RemoteHello, proof: Uint8Array): HandshakeStep {
  return { type: 'done', frame: { name: 'welcome', body: proof }, remote }
}

function introduce(
  self: HandshakeSelf,
  about: { readonly to: PeerId; readonly purpose: Purpose; readonly counter: number },
): Hello {
  const { identity, environment, versions, boot, random } = self
  return {
    versions,
    purpose: about.purpose,
    from: identity.id,
    to: about.to,
    ensembleId: identity.ensembleId,
    configurationVersion: identity.configuration?.version ?? 0,
    incarnation: { boot, counter: about.counter },
    nonce: random(nonceBytes),
    directoryId: identity.directoryId,
    environment: environment && hashed(environment),
  }
}

function sameConnection(challenge: Hello, hello: Hello): boolean {
  return (
    challenge.purpose === hello.purpose &&
    challenge.incarnation.counter === hello.incarnation.counter
  )
}

type Role = 'dialler' | 'acceptor' | 'dialler in tls' | 'acceptor in tls'

interface Proofs {
  readonly secret: Uint8Array
  of(role: Role): Uint8Array
}

/** Returns the proof of each role, over the bytes that both have sent before. */
function prove(
  secret: Uint8Array,
  version: number,
  hello: Uint8Array,
  challenge: Uint8Array,
): Proofs {
  const lengths = Buffer.alloc(10)
  lengths.writeUInt16BE(version)
  lengths.writeUInt32BE(hello.length, 2)
  lengths.writeUInt32BE(challenge.length, 6)
  const sent = Buffer.concat([lengths, hello, challenge])
  const of = (role: Role): Uint8Array =>
    createHmac('sha256', secret).update(`conclave peer handshake ${role}\0`).update(sent).digest()
  return { secret, of }
}

function equal(given: Uint8Array, expected: Uint8Array): boolean {
  return given.length === expected.length && timingSafeEqual(given, expected)
}

function refusedByUs(
  self: HandshakeSelf,
  about: {
    readonly code: RefusalCode
    readonly peer: PeerId
    readonly hello: Hello | null
    readonly mistaken: Mistaken
  },
): HandshakeStep {
  const { code, peer, hello, mistaken } = about
  assert(code !== 'UNKNOWN_REASON', 'our own refusal has a known reason')
  const name: FrameName = 'refusal'
  return {
    type: 'refused',
    facts: {
      code,
      by: 'us',
      ownId: self.identity.id,
      peer,
      ourVersions: self.versions,
      theirVersions: hello?.versions ?? null,
      ...mistaken,
    },
    // Send no refusal to a client that does not speak this protocol.
    frame:
      hello === null && code === 'NOT_A_PEER'
        ? null
        : { name, body: encodeRefusal(code, self.versions) },
  }
}

function refusedByThem(self: HandshakeSelf, peer: PeerId, body: Uint8Array): HandshakeStep {
  const { code, versions } = decodeRefusal(body)
  const facts: RefusalFacts = {
    code,
    by: 'them',
    ownId: self.identity.id,
    peer,
    ourVersions: self.versions,
    theirVersions: versions,
  }
  return { type: 'refused', facts, frame: null }
}
