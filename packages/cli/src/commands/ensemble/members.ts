/** `conclave members`: lists the members of the ensemble, or adds, changes and removes them. */
import type { PeerMemberChange } from 'conclave'
import { UsageError } from '../../configuration/usage.ts'
import { wholeNumber } from '../../frame/arguments.ts'
import { defineCommand, type Invocation } from '../../frame/command.ts'
import { jsonLine, onOneLine, tableOf } from '../../text/printable.ts'
import { factsJson, factsText, splitBrainText, usesDiscovery } from './ensemble-facts.ts'
import { sourceOf, type ListedMember } from './ensemble-source.ts'
import { addressText } from './words.ts'

export const members = defineCommand({
  name: 'members',
  about: 'Lists the members of the ensemble, or changes them',
  form: '[add|change|remove MEMBER …]',
  details: `ADDRESS is for the other members, CLIENTS for clients if the configuration has it. Changes need --dir, with any running
member. Start a new peer before you add it. After its port, :observer adds it without a vote, and ;2181 tells clients
where they find it. add and change take ID=HOST:PORT, remove takes ID. change gives a member another address, and keeps
its role unless you write :observer or :participant. With discovery the ensemble chooses its members, and changes are refused.`,
  examples: [
    'members --json',
    "members add '4=10.0.0.4:7000;2181' --dir data",
    'members change 3=10.0.0.7:7000 --dir data',
    'members remove 2 --dir data',
  ],
  isWriting: true,
  async run(invocation) {
    const { values, ensemble, limits, screen, isJson } = invocation
    if (values.length > 0) await change(invocation)
    const source = sourceOf(ensemble, limits)
    const found = await source.members()
    const { facts, version } = found
    const shown = found.members.map(({ clients, ...member }) => {
      return { ...member, clients: clients === undefined ? null : addressText(clients) }
    })
    if (isJson) {
      const more = usesDiscovery(facts) ? factsJson(facts) : {}
      await screen.write(jsonLine({ members: shown, version, ...more }))
      return undefined
    }
    const splitBrain = splitBrainText(facts ?? (await source.alarms()))
    if (splitBrain !== undefined) screen.note(`not safe: ${onOneLine(splitBrain)}`)
    if (shown.length > 0) await screen.write(membersTable(found.members))
    else if (usesDiscovery(facts)) await screen.write('This replica knows no members yet.\n')
    else screen.note('the peer is alone: it has no list of members')
    if (usesDiscovery(facts)) await screen.write(factsText(facts))
    return undefined
  },
})

/** Returns the role of a member, and whether it has left. */
export function memberRoleText({ role, hasLeft }: ListedMember): string {
  return hasLeft === true ? `${role}, left` : role
}

function membersTable(listed: readonly ListedMember[]): string {
  // Zones exist only with discovery, and only then is `hasLeft` defined.
  const hasZones = listed.some(({ hasLeft }) => hasLeft !== undefined)
  const rows = listed.map((member) => [
    String(member.id),
    memberRoleText(member),
    member.address,
    member.clients === undefined ? '-' : addressText(member.clients),
    ...(hasZones ? [member.zone ?? '-'] : []),
  ])
  return tableOf(rows, ['ID', 'ROLE', 'ADDRESS', 'CLIENTS', ...(hasZones ? ['ZONE'] : [])])
}

/** Applies all arguments as a single reconfiguration. */
async function change({ values: [verb, ...given], ensemble, limits }: Invocation): Promise<void> {
  if ((verb !== 'add' && verb !== 'change' && verb !== 'remove') || given.length === 0) {
    throw new UsageError(
      'write members add ID=HOST:PORT, members change ID=HOST:PORT, or members remove ID',
    )
  }
  const list =
    verb === 'remove'
      ? given.map((id) => wholeNumber(id, 'members remove', 1))
      : await namedMembers(verb, given)
  // Fail fast: the peer would reject this too, but only once it has a quorum.
  if (usesDiscovery(await sourceOf(ensemble, limits).facts())) {
    throw new UsageError(
      'with discovery the ensemble chooses its members: start or stop replicas, or restart them with another --voters or --address. If a quorum is gone for good, see conclave help recover',
    )
  }
  const { directory } = ensemble
  if (directory === undefined) {
    throw new UsageError('a change of members needs the directory of a running member: --dir')
  }
  const body = { [verb]: list, timeoutMs: limits.timeoutMs }
  await directory.ask({ path: '/v1/members', body, ...limits })
}

/** Parses member arguments. With `change`, a member keeps its role unless the argument specifies one. */
async function namedMembers(
  verb: 'add' | 'change',
  given: readonly string[],
): Promise<readonly PeerMemberChange[]> {
  const { membersIn } = await import('../../configuration/serve-flags.ts')
  const texts = given.join(',').split(',')
  return membersIn(texts.join(','), `members ${verb}`).map((member, index) => {
    const namesRole = /:\d+:[a-z]+\s*(;|$)/i.test(texts[index] ?? '')
    return verb === 'add' || namesRole ? member : { ...member, role: undefined }
  })
}
