/**
 * `conclave serve`: opens a peer, logs its events on stderr, and closes it on SIGTERM or SIGINT. So a
 * service manager can run it like any other server.
 */
import { subscribe } from 'node:diagnostics_channel'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { CoordinationError, open, type Peer } from 'conclave'
import { configurationOf, type Configuration } from './configuration/configuration.ts'
import { exposureText, isListed, usage } from './configuration/serve-options.ts'
import { FormationLog } from './formation-log.ts'
import { HttpPort } from './http-port.ts'
import { log } from './log.ts'
import { withOwnAddress } from './own-address.ts'
import { readFlags } from './configuration/serve-flags.ts'
import { placesOf, planOf } from './serve-plan.ts'
import { MissingVoters } from './missing-voters.ts'
import type { Termination } from './signals.ts'
import { checkZooKeeperData } from './zookeeper-data.ts'
import { reasonOf, UsageError } from './configuration/usage.ts'

/** Time for the handover to another peer. After it, the process ends anyway. */
const farewellMs = 10_000
/** Time for a peer to open and close again, if a signal arrives while it opens. */
const openingFarewellMs = 2_000
/** Time between two checks for missing voters. */
const checkMs = 1_000

/** Serves until the peer ends, or until a second signal. Returns the exit code. */
export function serve(args: readonly string[], termination: Termination): Promise<number> {
  return Promise.race([serveUntil(termination.asked, args), termination.forced])
}

async function serveUntil(asked: Promise<string>, args: readonly string[]): Promise<number> {
  const flags = await readFlags(args)
  if (flags.isHelpWanted) {
    process.stdout.write(usage)
    return 0
  }
  const configuration = await configurationOf(flags)
  for (const note of configuration.notes) log('warning', note)
  const oldData = flags.ignoresZooKeeperData ? undefined : await checkZooKeeperData(configuration)
  if (oldData !== undefined) log('warning', oldData)
  if (flags.isCheck) {
    await checked(configuration)
    // Node.js prints the warnings about the options later.
    await setImmediate()
    process.stdout.write(planOf(configuration))
    return 0
  }
  const http = configuration.http && new HttpPort(configuration.http)
  await http?.open()
  try {
    return await served(asked, configuration, http)
  } finally {
    http?.close()
  }
}

/** Opens the peer, and waits for its end. Returns the exit code. */
async function served(
  asked: Promise<string>,
  configuration: Configuration,
  http: HttpPort | undefined,
): Promise<number> {
  const opening = opened(configuration)
  onHangUp(opening, configuration)
  const first = await Promise.race([opening, asked])
  if (typeof first === 'string') {
    await endOpening(opening, first)
    return 0
  }
  http?.serve(first)
  tell(first, configuration)
  // If the peer fails during a check, `closed` gives the reason.
  tellMissingVoters(first, asked).catch(() => undefined)
  if (isListed(configuration.options)) {
    return ended(first, onTermination(first, asked, 'handing over'))
  }
  tellFormation(first, asked).catch(() => undefined)
  return ended(first, onTermination(first, asked, 'leaving the ensemble'))
}

/**
 * Closes the peer as soon as it is open. A large snapshot can take longer to load than a container may take to
 * end. Then the process ends during that: for the data, it is the same as a crash.
 */
async function endOpening(opening: Promise<Peer>, signal: string): Promise<void> {
  log('info', `${signal}: ending before the peer is open`)
  const closed = opening.then((peer) => peer.close({ timeoutMs: openingFarewellMs }))
  await Promise.race([closed, setTimeout(openingFarewellMs)])
}

/** Waits for the end of the peer, after a signal or a failure. Returns the exit code. */
async function ended(peer: Peer, closing: () => Promise<void>): Promise<number> {
  const failure = await peer.closed
  if (failure !== undefined) {
    log('error', failure.message)
    return 1
  }
  // Wait until `close` has freed everything.
  await closing()
  return 0
}

async function opened({ options: given, source }: Configuration): Promise<Peer> {
  // `tell` warns of an unprotected port, in the form of the log.
  const options = { ...given, zookeeper: { requireAuth: false, ...given.zookeeper } }
  try {
    const warn = (text: string): void => log('warning', text)
    // A recovery that was ordered and is refused says so through `onWait`.
    return await open(
      isListed(options) ? await withOwnAddress(options, warn) : { ...options, onWait: warn },
    )
  } catch (error) {
    if (!(error instanceof CoordinationError)) throw error
    if (error.code === 'BAD_OPTION')
      throw new UsageError(`${source}: ${error.message}${flagsFor(error.message)}`)
    if (error.code !== 'LISTEN_FAILED') throw error
    throw new Error(error.message.replace('zookeeper.port', '--port or clientPort'))
  }
}

/** The advice of `open` names its options, which a `zoo.cfg` cannot set. */
function flagsFor(message: string): string {
  if (message.startsWith('option secret is missing')) {
    return '. The flags for these are --secret-file; --tls-cert, --tls-key and --tls-ca; and --insecure'
  }
  return message.includes('users in zookeeper.sasl') ? '. The flag for users is --jaas-file' : ''
}

/** Checks the options as `open` does, without opening: an aborted signal ends it before it does anything. */
async function checked({ options, ...rest }: Configuration): Promise<void> {
  try {
    await opened({ ...rest, options: { ...options, signal: AbortSignal.abort() } })
  } catch (error) {
    if (!(error instanceof CoordinationError && error.code === 'ABORTED')) throw error
  }
}

function tell(peer: Peer, { options, source }: Configuration): void {
  const places = placesOf(options, peer.status().zookeeper).join(' and ')
  const name = isListed(options) ? `peer ${String(peer.id)}` : 'this replica'
  log('info', `${name} serves clients at ${places}; data in ${options.dir}; ${source}`)
  const exposure = exposureText(peer.status().zookeeper)
  if (exposure !== undefined && options.zookeeper?.requireAuth !== false) log('warning', exposure)
  peer.on('role', (role, epoch) => log('info', `${role}, epoch ${String(epoch)}`))
  peer.on('membership', (membership, version) =>
    log('info', `membership ${membership}, configuration ${String(version)}`),
  )
  subscribe('conclave:peer', (message) => {
    const { type, reason } = message as { readonly type: string; readonly reason?: string }
    if (type === 'refused' || type === 'client-refused')
      log('warning', reason ?? 'a link was refused')
  })
}

/** Logs which voters are missing, until the peer ends. */
async function tellMissingVoters(peer: Peer, asked: Promise<string>): Promise<void> {
  const voters = new MissingVoters()
  const over = Promise.race([asked, peer.closed]).then(() => true)
  while (!(await Promise.race([over, setTimeout(checkMs, false)]))) {
    for (const [severity, text] of voters.check(peer.status())) log(severity, text)
  }
}

/** Logs how the replica finds its ensemble, and how that changes, until the peer ends. */
async function tellFormation(peer: Peer, asked: Promise<string>): Promise<void> {
  const formation = new FormationLog()
  const check = (): void => {
    for (const [severity, text] of formation.check(peer.status())) log(severity, text)
  }
  const over = Promise.race([asked, peer.closed]).then(() => true)
  peer.on('ready', check).on('membership', check)
  do check()
  while (!(await Promise.race([over, setTimeout(checkMs, false)])))
  peer.off('ready', check).off('membership', check)
}

/** Closes the peer on the first signal. Returns a function that waits for that. */
function onTermination(peer: Peer, asked: Promise<string>, step: string): () => Promise<void> {
  let closing: Promise<void> | undefined
  void asked.then((signal) => {
    log('info', `${signal}: ${step}, then ending`)
    // With discovery the default is as long, and lets the last voters wait for a successor.
    const hasDiscovery = peer.status().directoryId !== undefined
    closing = peer.close({ timeoutMs: hasDiscovery ? undefined : farewellMs })
  })
  return async () => closing
}

/** On SIGHUP, reads the certificate files again and uses the new certificates, once the peer is open. */
function onHangUp(opening: Promise<Peer>, { renewal }: Configuration): void {
  process.on('SIGHUP', () => {
    if (renewal === undefined) return
    Promise.all([opening, renewal()])
      .then(([peer, renewed]) => {
        peer.renewCertificates(renewed)
        log('info', 'reloaded the certificates')
      })
      .catch((error: unknown) => log('error', `kept the old certificates: ${reasonOf(error)}`))
  })
}
