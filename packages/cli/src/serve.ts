/**
 * `conclave serve`: opens a peer, logs its events on stderr, and closes it on SIGTERM or SIGINT, so that a service
 * manager can run it like any other server. The peer either has a fixed list of members, or finds the other replicas by
 * discovery, for example in DNS.
 */
import { subscribe } from 'node:diagnostics_channel'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { CoordinationError, open, type Peer } from 'conclave'
import { awaitStoppingClients } from 'conclave/internal'
import { configurationOf, type Configuration } from './configuration/configuration.ts'
import { hasFixedMembers, usage } from './configuration/serve-options.ts'
import { FormationLog } from './formation-log.ts'
import { HttpPort } from './http-port.ts'
import { log } from './log.ts'
import { withOwnAddress } from './own-address.ts'
import { readFlags } from './configuration/serve-flags.ts'
import { withoutPasswordsOf } from './configuration/place-url.ts'
import { clientAddressesOf, planOf } from './serve-plan.ts'
import { MissingVoters } from './missing-voters.ts'
import type { Termination } from './signals.ts'
import { checkZooKeeperData } from './zookeeper-data.ts'
import { reasonOf, UsageError } from './configuration/usage.ts'

/** Time for the handover to another peer. After it, the process ends anyway. */
const shutdownTimeoutMs = 10_000
/** Time for a peer to open and close again, if a signal arrives while it opens. */
const earlyShutdownTimeoutMs = 2_000
/** Time between two checks for missing voters. */
const checkMs = 1_000

/** Serves until the peer ends, or until a second signal. Returns the exit code. */
export function serve(args: readonly string[], termination: Termination): Promise<number> {
  return Promise.race([serveUntil(termination.asked, args), termination.forced])
}

/** Handles `--help` and `--check`, or runs the peer until `signalled` resolves with the name of a signal. */
async function serveUntil(signalled: Promise<string>, args: readonly string[]): Promise<number> {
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
    await validateOptions(configuration)
    // Let Node.js print the option warnings first, which it emits asynchronously.
    await setImmediate()
    process.stdout.write(withoutPasswordsOf(args, planOf(configuration)))
    return 0
  }
  const http = configuration.http && new HttpPort(configuration.http)
  await http?.open()
  try {
    return await runPeer(signalled, configuration, http)
  } finally {
    http?.close()
  }
}

/** Opens the peer, and waits for its end. Returns the exit code. */
async function runPeer(
  signalled: Promise<string>,
  configuration: Configuration,
  http: HttpPort | undefined,
): Promise<number> {
  const opening = openPeer(configuration)
  onHangUp(opening, configuration)
  const peerOrSignal = await Promise.race([opening, signalled])
  if (typeof peerOrSignal === 'string') {
    await stopDuringStartup(opening, peerOrSignal)
    return 0
  }
  const peer = peerOrSignal
  http?.serve(peer)
  logPeerEvents(peer, configuration)
  // If the peer fails during a check, `closed` gives the reason.
  if (hasFixedMembers(configuration.options)) {
    logMissingVoters(peer, signalled).catch(() => undefined)
    return waitForExit(peer, onTermination(peer, signalled, 'handing over'))
  }
  logFormation(peer, signalled).catch(() => undefined)
  return waitForExit(peer, onTermination(peer, signalled, 'leaving the ensemble'))
}

/**
 * Handles a signal during startup: closes the peer once it has opened, but waits only briefly. Loading a large snapshot
 * can outlast a container's grace period, and exiting during the load is as safe as a crash.
 */
async function stopDuringStartup(opening: Promise<Peer>, signal: string): Promise<void> {
  log('info', `${signal}: ending before the peer is open`)
  const closed = opening.then((peer) => peer.close({ timeoutMs: earlyShutdownTimeoutMs }))
  await Promise.race([closed, setTimeout(earlyShutdownTimeoutMs)])
}

/** Waits for the end of the peer, after a signal or a failure. Returns the exit code. */
async function waitForExit(peer: Peer, closing: () => Promise<void>): Promise<number> {
  const failure = await peer.closed
  if (failure !== undefined) {
    log('error', failure.message)
    return 1
  }
  // Wait until `close` has freed everything.
  await closing()
  return 0
}

async function openPeer({ options, source }: Configuration): Promise<Peer> {
  try {
    const warn = (text: string): void => log('warning', text)
    // With discovery, `onWait` reports a refused recovery that `conclave recover --next-start` had requested.
    return await open(
      hasFixedMembers(options) ? await withOwnAddress(options, warn) : { ...options, onWait: warn },
    )
  } catch (error) {
    if (!(error instanceof CoordinationError)) throw error
    if (error.code === 'BAD_OPTION') {
      const isMasked = /^option \S+ has a mistake in its URL/.test(error.message)
      throw new UsageError(`${source}: ${error.message}${flagsFor(error.message)}`, { isMasked })
    }
    if (error.code !== 'LISTEN_FAILED') throw error
    throw new Error(error.message.replace('zookeeper.port', '--port or clientPort'))
  }
}

/** Returns a hint with the CLI flags for the options in an error from `open`, which `zoo.cfg` cannot set. */
function flagsFor(message: string): string {
  if (message.startsWith('option secret is missing')) {
    return '. The flags for these are --secret-file; --tls-cert, --tls-key and --tls-ca; and --insecure'
  }
  if (message.startsWith('option zookeeper.requireAuth is missing')) {
    return '. The flags for these are --require-auth and --no-require-auth; zoo.cfg has enforce.auth.enabled'
  }
  return message.includes('users in zookeeper.sasl') ? '. The flag for users is --jaas-file' : ''
}

/** Validates the options without starting a peer: with an aborted signal, `open` stops after validation. */
async function validateOptions({ options, ...rest }: Configuration): Promise<void> {
  try {
    await openPeer({ ...rest, options: { ...options, signal: AbortSignal.abort() } })
  } catch (error) {
    if (!(error instanceof CoordinationError && error.code === 'ABORTED')) throw error
  }
}

function logPeerEvents(peer: Peer, { options, source }: Configuration): void {
  const places = clientAddressesOf(options, peer.status().zookeeper).join(' and ')
  const name = hasFixedMembers(options) ? `peer ${String(peer.id)}` : 'this replica'
  log('info', `${name} serves clients at ${places}; data in ${options.dir}; ${source}`)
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

/** Logs which listed voters are missing, until the peer ends. With discovery, the peer warns as promptly itself. */
async function logMissingVoters(peer: Peer, signalled: Promise<string>): Promise<void> {
  const voters = new MissingVoters()
  const over = Promise.race([signalled, peer.closed]).then(() => true)
  while (!(await Promise.race([over, setTimeout(checkMs, false)]))) {
    for (const [severity, text] of voters.check(peer.status())) log(severity, text)
  }
}

/** Logs discovery and membership changes until shutdown. */
async function logFormation(peer: Peer, signalled: Promise<string>): Promise<void> {
  const formation = new FormationLog()
  const check = (): void => {
    for (const [severity, text] of formation.check(peer.status())) log(severity, text)
  }
  const over = Promise.race([signalled, peer.closed]).then(() => true)
  peer.on('ready', check).on('membership', check)
  do check()
  while (!(await Promise.race([over, setTimeout(checkMs, false)])))
  peer.off('ready', check).off('membership', check)
}

/** Closes the peer on the first signal. Returns a function that waits for that. */
function onTermination(peer: Peer, signalled: Promise<string>, step: string): () => Promise<void> {
  let closing: Promise<void> | undefined
  void signalled.then((signal) => {
    log('info', `${signal}: ${step}, then ending`)
    // With discovery, keep the default timeout of `close`. It equals `shutdownTimeoutMs`, except that the last voters
    // may also wait for a replica to replace them.
    const hasDiscovery = peer.status().directoryId !== undefined
    const timeoutMs = hasDiscovery ? undefined : shutdownTimeoutMs
    closing = awaitStoppingClients(peer).then(() => peer.close({ timeoutMs }))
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
