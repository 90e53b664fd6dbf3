/**
 * Turns a ZooKeeper configuration into the options of a peer. Settings that a peer does not have are
 * ignored with a warning if that is harmless, and refused otherwise.
 *
 * A peer keeps its data in `dataDir/conclave`. It does not read ZooKeeper's data in `version-2`.
 */
import { dirname, join, resolve } from 'node:path'
import type { OpenOptions } from 'conclave'
import { fourLetterWords, parseServer, type ServerLine } from 'conclave/internal'
import type { Configuration, Renewed } from './configuration.ts'
import { Properties } from './properties.ts'
import {
  defaultHttpAddress,
  everyAddress,
  listenHostOf,
  omitUndefined,
  type HttpAddress,
} from './serve-options.ts'
import { readText } from './text-file.ts'
import { UsageError } from './usage.ts'
import { ignoredSettings } from './zoo-cfg-ignored.ts'
import { accessIn, linkTlsIn, securePortIn, type AccessFlags } from './zoo-cfg-security.ts'

const defaultTickMs = 3_000
const longestSessionMs = 60_000
const maxPeerId = 255
const loopback = '127.0.0.1'

/** A server with its voting weight and group. */
type ListedServer = ServerLine & VoteWeight

/** Reads `zoo.cfg` and the files that it names. Throws a `UsageError`. */
export async function readZooCfg(file: string, flags: AccessFlags = {}): Promise<Configuration> {
  const cfg = await Properties.read(file)
  const notes: string[] = []
  const dataDir = cfg.text('dataDir')
  if (dataDir === undefined) throw new UsageError(`${file}: dataDir is missing: name a directory`)
  const folder = resolve(dirname(file), dataDir)
  const servers = await serversIn(cfg, notes)
  const isStandalone = servers.length < 2
  if (isStandalone && cfg.text('standaloneEnabled')?.toLowerCase() === 'false') {
    const why =
      'a single server is standalone, and others cannot join it; to grow, restore its backup into an ensemble'
    notes.push(`${cfg.placeOf('standaloneEnabled')}: standaloneEnabled is ignored: ${why}`)
  }
  const id = isStandalone ? (servers[0]?.id ?? 1) : await idIn(cfg, folder, servers)
  const self = servers.find((server) => server.id === id)
  checkPeerType(cfg, self, notes)
  const times = timesIn(cfg, notes)
  const { ports, secure } = await clientPortsIn(cfg, { self, isStandalone }, flags, notes)
  const links = await linkTlsIn(cfg)
  const tls = isStandalone ? undefined : links
  const options: OpenOptions = {
    id,
    dir: join(folder, 'conclave'),
    ensemble: isStandalone ? 'standalone' : servers.map(memberOf),
    ...((cfg.flag('quorumListenOnAllIPs') === true || self?.host === '0.0.0.0') && !isStandalone
      ? { listen: { host: everyAddress } }
      : {}),
    ...(tls === undefined ? {} : { tls: tls.options }),
    timing: times.timing,
    zookeeper: {
      ...ports,
      ...times.zookeeper,
      maxClientCnxns: cfg.integer('maxClientCnxns', 0) ?? 60,
      fourLetterWords: wordsIn(cfg, notes),
      reconfigEnabled: cfg.flag('reconfigEnabled') ?? false,
      readOnlyMode: cfg.flag('readonlymode.enabled') ?? false,
      settings: {
        ...times.settings,
        ...(self === undefined ? {} : { electionPort: self.electionPort, quorumPort: self.port }),
      },
    },
  }
  const renewal = async (): Promise<Renewed> => ({
    ...(secure === undefined ? {} : { zookeeper: await secure.renewal() }),
    ...(tls === undefined ? {} : { tls: await tls.renewal() }),
  })
  const http = adminAddressIn(cfg)
  return {
    options,
    http,
    notes: [...notes, ...cfg.warnings, ...ignoredSettings(cfg)],
    source: file,
    // Must come after `notes`: reading `dataLogDir` would suppress the warning that it is ignored.
    zooKeeperDirs: [folder, resolve(dirname(file), cfg.text('dataLogDir') ?? dataDir)],
    renewal: secure === undefined && tls === undefined ? undefined : renewal,
  }
}

/** Returns every `server.N`, from this file or the one that `dynamicConfigFile` names. */
async function serversIn(cfg: Properties, notes: string[]): Promise<readonly ListedServer[]> {
  const dynamic = cfg.text('dynamicConfigFile')
  const file =
    dynamic === undefined ? cfg : await Properties.read(resolve(dirname(cfg.file), dynamic))
  const voteWeights = voteWeightsIn(file)
  const servers = file.keysFrom('server.').map((key) => {
    const id = Number(key.slice('server.'.length))
    if (!Number.isInteger(id) || id < 1 || id > maxPeerId) {
      throw file.wrong(key, `number the servers from 1 to ${String(maxPeerId)}`)
    }
    const server = parseServer(id, file.text(key) ?? '')
    if (typeof server === 'string') throw file.wrong(key, `${server}; fix the line`)
    const secure = file.text(key)?.split(';')[2]?.trim() ?? ''
    if (secure !== '') {
      const why = 'a peer takes its port for TLS clients from secureClientPort'
      notes.push(`${file.placeOf(key)}: the secure client address ${secure} is ignored: ${why}`)
    }
    const { weight, group } = voteWeights.get(id) ?? {}
    // A server with weight 0 never affects a quorum, so it becomes an observer.
    if (weight === 0) return { ...server, role: 'observer' as const }
    return server.role === 'observer' ? server : { ...server, ...omitUndefined({ weight, group }) }
  })
  return servers.sort((a, b) => a.id - b.id)
}

/** Warns if `peerType` contradicts this server's `server.N` line, which takes precedence, as in ZooKeeper. */
function checkPeerType(cfg: Properties, self: ServerLine | undefined, notes: string[]): void {
  const own = self?.role === 'observer' ? 'observer' : 'participant'
  if ((cfg.text('peerType')?.toLowerCase() ?? own) === own) return
  notes.push(
    `${cfg.placeOf('peerType')}: peerType is ignored: the line of this server makes its role ${own}`,
  )
}

/** Returns the number in `myid`, which is in the folder `dataDir`. */
async function idIn(
  cfg: Properties,
  folder: string,
  servers: readonly ServerLine[],
): Promise<number> {
  const file = join(folder, 'myid')
  const listed = servers.map(({ id }) => id).join(', ')
  const text = await readText(file).catch(() => {
    const fix = `write the number of this server into it, one of ${listed}`
    throw cfg.wrong('dataDir', `${file} cannot be read: ${fix}`)
  })
  // As in ZooKeeper, only the first line counts.
  const [line = ''] = text.trim().split(/\s*[\r\n]/)
  const id = /^\d+$/.test(line) ? Number(line) : undefined
  if (id !== undefined && servers.some((server) => server.id === id)) return id
  throw new UsageError(`${file}:1: no server has the number ${line}: write one of ${listed}`)
}

/**
 * Converts a `server.N` line to a member. As in ZooKeeper, only the client address after `;` is published in
 * `/zookeeper/config`, never `clientPort`. A server knows only its own `clientPort`, so clients that take their server
 * list from that znode would drop all other servers.
 */
function memberOf(server: ListedServer): Exclude<OpenOptions['ensemble'], 'standalone'>[number] {
  const { id, host, port, role, client, weight, group } = server
  const clientAddress = client ?? undefined
  return { id, host, port, role, ...omitUndefined({ weight, group, clientAddress }) }
}

/**
 * Returns the ports for clients, and who may use them. Without an address, ZooKeeper listens on all. A standalone server
 * that says nothing of authentication stays on loopback instead. A member of an ensemble is refused by `open`, because
 * its clients are on other machines.
 */
async function clientPortsIn(
  cfg: Properties,
  { self, isStandalone }: { readonly self: ServerLine | undefined; readonly isStandalone: boolean },
  flags: AccessFlags,
  notes: string[],
) {
  const access = await accessIn(cfg, flags, notes)
  const isStated = (flags.zookeeper?.requireAuth ?? access.requireAuth) !== undefined
  const defaultHost = isStandalone && !isStated ? loopback : everyAddress
  const secure = flags.ignoresClients === true ? undefined : await securePortIn(cfg, defaultHost)
  const port = cfg.integer('clientPort', 0, 65_535) ?? self?.client?.port
  if (port === undefined && cfg.text('secureClientPort') === undefined) {
    throw new UsageError(
      `${cfg.file}: clientPort is missing: set the port for clients, as clientPort=2181`,
    )
  }
  // A line that ends in `;2181` has the host 0.0.0.0, although it names none.
  const listed = self?.client?.host === '0.0.0.0' ? undefined : self?.client?.host
  const named = cfg.text('clientPortAddress') ?? listed
  const isPlainUnnamed = port !== undefined && (flags.zookeeper?.host ?? named) === undefined
  const isSecureUnnamed =
    secure?.options.host === loopback && cfg.text('secureClientPortAddress') === undefined
  if (defaultHost === loopback && (isPlainUnnamed || isSecureUnnamed)) {
    notes.push(
      `${cfg.file}: a port for clients has no address, so it listens on ${loopback}: to serve other machines, set enforce.auth.enabled to true, or to false on a network that you trust`,
    )
  }
  const host = listenHostOf(named ?? defaultHost)
  return { ports: { host, ...omitUndefined({ port, secure: secure?.options }), ...access }, secure }
}

/**
 * Derives the timeouts from ZooKeeper's ticks. Heartbeats are at most 100 ms apart. A peer is considered failed after
 * `syncLimit` ticks of silence, capped at a third of the minimum session timeout, so that sessions survive an election.
 */
function timesIn(cfg: Properties, notes: string[]) {
  const tickTime = cfg.integer('tickTime', 1) ?? defaultTickMs
  const initLimit = cfg.integer('initLimit', 1) ?? 10
  const syncLimit = cfg.integer('syncLimit', 1) ?? 5
  const unset = -1
  const least = cfg.integer('minSessionTimeout', unset) ?? unset
  const most = cfg.integer('maxSessionTimeout', unset) ?? unset
  const minSessionTimeoutMs = least > 0 ? least : 2 * tickTime
  const wanted = most > 0 ? most : 20 * tickTime
  const maxSessionTimeoutMs = Math.min(wanted, longestSessionMs)
  const key = most > 0 ? 'maxSessionTimeout' : 'tickTime'
  if (maxSessionTimeoutMs < wanted) {
    const what = `session timeout of ${String(wanted)} ms exceeds the maximum`
    notes.push(`${cfg.placeOf(key)}: ${what}: clients get ${String(maxSessionTimeoutMs)} ms`)
  }
  if (minSessionTimeoutMs > maxSessionTimeoutMs) {
    throw cfg.wrong(
      least > 0 ? 'minSessionTimeout' : key,
      `expected at most ${String(maxSessionTimeoutMs)} ms`,
    )
  }
  const silentPeerMs = Math.min(syncLimit * tickTime, Math.floor(minSessionTimeoutMs / 3))
  const heartbeatMs = Math.min(100, Math.floor(silentPeerMs / 4))
  const electionSettleMs = Math.min(50, heartbeatMs)
  if (heartbeatMs < 5)
    throw cfg.wrong(
      least > 0 ? 'minSessionTimeout' : 'tickTime',
      'increase it: the shortest session timeout must be at least 60 ms',
    )
  return {
    timing: { heartbeatMs, silentPeerMs, electionSettleMs },
    zookeeper: { minSessionTimeoutMs, maxSessionTimeoutMs },
    settings: { tickTime, initLimit, syncLimit },
  }
}

const maskWords = ['gtmk', 'stmk']

/** Returns the enabled four-letter words, and appends a warning to `notes` for each unsupported one. */
function wordsIn(cfg: Properties, notes: string[]): readonly string[] {
  const key = '4lw.commands.whitelist'
  // Always enabled, as in ZooKeeper: its own scripts and clients use them.
  const always = cfg.flag('readonlymode.enabled') === true ? ['srvr', 'isro'] : ['srvr']
  const list = (cfg.text(key) ?? '').split(',').map((word) => word.trim())
  const isKnown = (word: string): boolean =>
    word === '*' || fourLetterWords.some((one) => one === word)
  for (const word of list.filter((one) => one !== '' && !isKnown(one))) {
    const why = maskWords.includes(word) ? 'there is no trace mask' : 'there is no such word'
    notes.push(`${cfg.placeOf(key)}: ${word} is ignored: ${why}`)
  }
  return [...new Set([...list.filter(isKnown), ...always])]
}

const maxGroup = 255
const maxWeight = 65_535

/** A server's weight and group in hierarchical quorums. */
export interface VoteWeight {
  readonly weight?: number
  readonly group?: number
}

/** Parses `group.N` and `weight.N` into a map by server id. Throws a `UsageError`. */
function voteWeightsIn(file: Properties): ReadonlyMap<number, VoteWeight> {
  const voteWeights = new Map<number, VoteWeight>()
  for (const key of file.keysFrom('group.')) {
    const group = numberIn(file, key, maxGroup, 'groups')
    for (const server of (file.text(key) ?? '').split(':')) {
      const id = Number(server)
      if (!/^\d+$/.test(server.trim())) {
        throw file.wrong(key, 'list the numbers of its servers, as 1:2:3')
      }
      if (voteWeights.get(id)?.group !== undefined) {
        throw file.wrong(key, `server ${String(id)} is in another group too; remove it from one`)
      }
      voteWeights.set(id, { group })
    }
  }
  for (const key of file.keysFrom('weight.')) {
    const id = numberIn(file, key, maxGroup, 'servers')
    const weight = file.integer(key, 0, maxWeight)
    if (weight !== undefined) voteWeights.set(id, { ...voteWeights.get(id), weight })
  }
  return voteWeights
}

/** Returns the number after the dot in a key. */
function numberIn(file: Properties, key: string, max: number, what: string): number {
  const [, digits = ''] = /\.(\d+)$/.exec(key) ?? []
  const number = Number(digits)
  if (number >= 1 && number <= max) return number
  throw file.wrong(key, `number the ${what} from 1 to ${String(max)}`)
}

/**
 * Returns the HTTP address from the `admin.*` settings. Unlike in ZooKeeper, the port is off unless configured, and
 * defaults to loopback.
 */
function adminAddressIn(cfg: Properties): HttpAddress | undefined {
  const isEnabled = cfg.flag('admin.enableServer')
  const port = cfg.integer('admin.serverPort', 0, 65_535)
  const host = cfg.text('admin.serverAddress')
  const commandPath = cfg.text('admin.commandURL') ?? defaultHttpAddress.commandPath
  if (!(isEnabled ?? port !== undefined)) return undefined
  return {
    host: host === undefined ? defaultHttpAddress.host : listenHostOf(host),
    port: port ?? defaultHttpAddress.port,
    commandPath: `/${commandPath.replace(/^\/+|\/+$/g, '')}`,
  }
}
