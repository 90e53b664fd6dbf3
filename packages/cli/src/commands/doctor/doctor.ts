/** `conclave doctor`: checks disk, network and process against a peer's requirements, and suggests fixes. */
import { stat } from 'node:fs/promises'
import { UsageError } from '../../configuration/usage.ts'
import type { PeerDirectory } from '../../directory/peer-directory.ts'
import { defineCommand, type Invocation, type Limits } from '../../frame/command.ts'
import { exitCodes } from '../../frame/exit-codes.ts'
import { explanationOf } from '../../frame/explanation.ts'
import { coloured, verdict } from '../../frame/screen.ts'
import { jsonLine, onOneLine, tableOf } from '../../text/printable.ts'
import { indirectPeersOf } from '../ensemble/ensemble-facts.ts'
import { sourceOf } from '../ensemble/ensemble-source.ts'
import { PeerSource } from '../ensemble/peer-source.ts'
import { addressesIn, addressText, type Address } from '../ensemble/words.ts'
import { bucketFindings, serviceFindings, uploadFindings } from './backup.ts'
import {
  accessFindings,
  discoveryFindings,
  forbiddenWrites,
  noWrites,
  roundTripTo,
  routeFindings,
  voterFindings,
  writeFindings,
} from './ensemble.ts'
import { findingCells, findingJson, type Finding } from './finding.ts'
import { diskFindings, processFindings } from './machine.ts'

export const doctor = defineCommand({
  name: 'doctor',
  about: 'Measures disk, network and machine, and says what to improve',
  flags: {
    ensemble: {
      value: 'URL',
      about: 'check this shared storage, its settings, and the way to the replicas that it names',
    },
    backup: {
      value: 'URL',
      about: 'check only this shared storage, and name a missing permission',
    },
  },
  details: `With --dir, it measures the machine of that peer, which runs or not, and the way to the other members. With --to, it
measures the way to the servers. If a quorum answers, it also writes to a znode /conclave-doctor-…, and deletes it.
With discovery, it checks that lookups work, and that there is no second ensemble.
It warns of a replica that is reached only through the database, and says why that one would refuse this site.
It warns if other machines can use the port for clients without credentials.
The exit code is 1 if a line says FAIL. To read all data of a stopped peer, use conclave check.`,
  examples: [
    'doctor --dir data',
    'doctor --to a:2181,b:2181,c:2181',
    'doctor --dir data --json',
    'doctor --ensemble s3://bucket/shop',
    'doctor --backup s3://bucket/shop',
  ],
  isWriting: true,
  async run(invocation) {
    const { screen, isJson, flags, limits } = invocation
    const findings = await (flags.ensemble !== undefined
      ? serviceFindings(flags.ensemble, limits)
      : flags.backup !== undefined
        ? bucketFindings(flags.backup, limits)
        : findingsOf(invocation))
    const ok = findings.every((finding) => finding.ok)
    if (isJson) {
      await screen.write(jsonLine({ ok, checks: findings.map(findingJson) }))
    } else {
      const lines = tableOf(findings.map(findingCells)).split('\n')
      for (const [index, finding] of findings.entries()) {
        const { isWarning = false } = finding
        const word = isWarning ? coloured(screen, 'yellow', 'WARN') : verdict(screen, finding.ok)
        const remedy = finding.ok && !isWarning ? '' : `      ${onOneLine(finding.remedy)}\n`
        await screen.write(`${word}  ${lines[index] ?? ''}\n${remedy}`)
      }
    }
    return ok ? exitCodes.done : exitCodes.refused
  },
})

async function findingsOf(invocation: Invocation): Promise<readonly Finding[]> {
  const { ensemble, limits } = invocation
  const { directory, bucket } = ensemble
  if (bucket !== undefined)
    return [...(await serviceFindings(bucket, limits)), ...(await writesOf(invocation))]
  if (ensemble.isService) return writesOf(invocation)
  if (directory === undefined) return serverFindings(invocation)
  await stat(directory.dir).catch(() => {
    throw new UsageError(
      `--dir: ${directory.dir} does not exist; create it, on the disk that the peer will use`,
    )
  })
  const isRunning = await directory.isRunning()
  const source = sourceOf(ensemble, limits)
  const facts = await source.facts()
  const findings = [
    ...discoveryFindings(isRunning ? await source.alarms() : undefined),
    ...voterFindings(facts),
    ...routeFindings(facts),
    ...accessFindings(facts),
    ...uploadFindings(facts?.backup),
    ...(await processFindings(isRunning ? directory : undefined, limits)),
    ...(await diskFindings(directory.dir)),
    ...(await roundTrips(await otherMembers(directory, indirectPeersOf(facts), limits), limits)),
  ]
  return isRunning ? [...findings, ...(await writesOf(invocation))] : findings
}

/** Runs the remote checks on the servers in `--to`, and measures round trips to the other configured members. */
async function serverFindings(invocation: Invocation): Promise<readonly Finding[]> {
  const { ensemble, limits } = invocation
  const given = addressesIn(ensemble.servers)
  const findings = await roundTrips(given, limits)
  const isAnyReachable = findings.some(({ value }) => value !== null)
  if (!isAnyReachable) return findings
  const known = new Set(given.map(addressText))
  const source = sourceOf(ensemble, limits)
  const { members } = await source.members().catch(() => ({ members: [] }))
  const others = members.flatMap(({ clients }) =>
    clients === undefined || known.has(addressText(clients)) ? [] : [clients],
  )
  const facts = await source.facts()
  return [
    ...discoveryFindings(await source.alarms()),
    ...voterFindings(facts),
    ...routeFindings(facts),
    ...accessFindings(facts),
    ...findings,
    ...(await roundTrips(others, limits)),
    ...(await writesOf(invocation)),
  ]
}

function roundTrips(
  addresses: readonly Address[],
  { timeoutMs }: Limits,
): Promise<readonly Finding[]> {
  // In parallel, so that the timeouts of unreachable servers do not add up.
  return Promise.all(addresses.map((address) => roundTripTo(address, timeoutMs)))
}

/** Returns the addresses of the other members, as the peer in `--dir` knows them, except for the `skipped` ones. */
async function otherMembers(
  directory: PeerDirectory,
  skipped: readonly number[],
  limits: Limits,
): Promise<readonly Address[]> {
  try {
    const { ownId, members } = await new PeerSource(directory, limits).members()
    return members
      .filter(({ id }) => id !== ownId && !skipped.includes(id))
      .flatMap(({ address }) => addressesIn(address))
  } catch (error) {
    // The directory has no peer data yet.
    if (codeOf(error) === 'DIR_FOREIGN') return []
    throw error
  }
}

async function writesOf({ ensemble, limits }: Invocation): Promise<readonly Finding[]> {
  try {
    return await writeFindings(await ensemble.session(), limits)
  } catch (error) {
    limits.signal.throwIfAborted()
    return [
      codeOf(error) === 'NO_AUTH' ? forbiddenWrites() : noWrites(explanationOf(error, 'doctor')),
    ]
  }
}

function codeOf(error: unknown): unknown {
  return (error as { readonly code?: unknown } | null)?.code
}
