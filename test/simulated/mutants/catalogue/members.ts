/** Mutants of reconfigurations, weights and groups. */
import { failing, scenario, swarm, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const configurations = `${core}/ensemble/configurations.ts`
const quorum = `${core}/ensemble/quorum.ts`

export const memberMutants: readonly Mutant[] = [
  {
    id: 'X40',
    bug: 'a new configuration decides alone as soon as it is in the log',
    origin: 'Raft without joint consensus',
    expects: ['Z9', 'Z11', 'Z1', 'Z10', 'D1'],
    edits: [
      {
        file: configurations,
        from: 'before === null ? after : new JointQuorum(quorumOf(weighed(before, vote)), after)',
        to: 'after',
      },
    ],
    found: scenario('changing-members', 15),
  },
  {
    id: 'X41',
    bug: 'the previous configuration decides alone until the new one is committed',
    origin: '',
    expects: ['Z9', 'Z11', 'Z1', 'Z10', 'D1'],
    edits: [
      {
        file: configurations,
        from: 'before === null ? after : new JointQuorum(quorumOf(weighed(before, vote)), after)',
        to: 'before === null ? after : quorumOf(weighed(before, vote))',
      },
    ],
    found: scenario('changing-members', 15),
  },
  {
    id: 'X42',
    bug: 'a truncate removes a configuration, but leaves it in force',
    origin: '',
    expects: ['Z18', 'V1', 'Z9'],
    edits: [
      {
        file: configurations,
        from: 'this.#uncommitted = this.#uncommitted.filter(({ at }) => at <= to)',
        to: '',
      },
    ],
    found: scenario('changing-members', 15),
  },
  {
    id: 'X43',
    bug: 'a change of members is accepted before the previous one is committed',
    origin: 'ZOOKEEPER-2080 and kin',
    expects: ['Z18', 'D5'],
    edits: [
      {
        file: `${core}/leader/reconfiguration.ts`,
        from: "if (isUnderWay) return 'RECONFIG_IN_PROGRESS'",
        to: '',
      },
    ],
    found: scenario('changing-members', 15),
  },
  {
    id: 'X44',
    bug: 'a leader that was removed continues to lead',
    origin: '',
    expects: ['Z18', 'V1'],
    edits: [
      {
        file: `${core}/zab/leading.ts`,
        from: 'if (machine.counterExhausted || !this.#state.isVoter)',
        to: 'if (machine.counterExhausted)',
      },
    ],
    found: scenario('changing-members', 15),
  },
  {
    id: 'X45',
    bug: 'the commit of a configuration is not written to the log',
    origin: '',
    expects: ['Z18'],
    edits: [
      {
        file: `${core}/zab/state.ts`,
        from: "if (settled !== null) this.append({ type: 'configuration', configuration: settled })",
        to: 'if (settled !== null) this.configurations.settleOn(settled)',
      },
    ],
    found: failing(
      'packages/core/test/zab/reconfiguration',
      'Z18: once it is committed, a restart does not need removed members',
    ),
  },
  {
    id: 'X46',
    bug: 'a peer votes only if it is a voter in its own log',
    origin: 'Raft: a server votes for any candidate that asks',
    expects: ['Z18', 'V1'],
    edits: [
      {
        file: `${core}/zab/election.ts`,
        from: 'return state.remembers || (state.isVoter && state.mayFound)',
        to: 'return state.isVoter && (state.remembers || state.mayFound)',
      },
    ],
    found: failing('packages/core/test/zab/reconfiguration', 'Z18: is recovered by a restart'),
  },
  {
    id: 'X47',
    bug: 'a change of members is accepted although no quorum of the new voters is synced',
    origin: 'ZooKeeper: NEWCONFIGNOQUORUM',
    expects: ['Z18'],
    edits: [
      {
        file: `${core}/leader/reconfiguration.ts`,
        from: "if (!hasSyncedQuorum(members)) return 'NEW_CONFIG_NO_QUORUM'",
        to: '',
      },
    ],
    found: failing(
      'packages/core/test/leader/reconfiguration',
      'is refused if no quorum of the new voters is synced',
    ),
  },
  {
    id: 'X48',
    bug: 'peers do not learn from votes that a configuration is committed',
    origin: 'our own simulator',
    expects: ['Z18', 'V1'],
    edits: [
      {
        file: `${core}/zab/state.ts`,
        from: 'if (theirs.ensembleId !== this.ensembleId) return',
        to: 'if (theirs.ensembleId !== 0) return',
      },
    ],
    found: failing(
      'packages/core/test/zab/reconfiguration',
      'Z18: the new members do not wait for the vote of a removed member',
    ),
  },
  {
    id: 'X49',
    bug: 'a peer that lacks pages follows a peer that waits for others, and stands for election with an empty vote',
    origin: 'our own simulator',
    expects: ['V1'],
    edits: [
      {
        file: `${core}/zab/election.ts`,
        from: 'const isElected = isEligible && quorum',
        to: 'const isElected = quorum',
      },
      { file: `${core}/zab/election.ts`, from: ' && !this.#wouldRefuse(vote)', to: '' },
    ],
    mask: 'a peer does not vote for a candidate with an older history than its own',
    found: failing('packages/core/test/zab/election', 'does not follow a candidate with'),
  },
  {
    id: 'X132',
    bug: 'a peer that was restored again counts as one that remembers',
    origin: 'Z19',
    expects: ['Z19', 'Z10', 'Z1'],
    edits: [
      {
        file: `${core}/zab/lost-stores.ts`,
        from: 'if (machine.configuration !== null) return true',
        to: 'return true',
      },
      {
        file: `${core}/zab/discovery.ts`,
        from: 'return counts && (acceptedLeader !== 0 || this.needsAllVoters || this.#state.isBound)',
        to: 'return counts',
      },
    ],
    mask: 'a leader does not count a learner that has promised nothing since it was restored',
    found: scenario('restored-again'),
  },
  {
    id: 'X133',
    bug: 'a quorum of restored peers starts without the others',
    origin: 'Z19',
    expects: ['Z19', 'Z10', 'Z1'],
    edits: [
      {
        file: `${core}/zab/election.ts`,
        from: 'this.#isFounded || agreeingCount !== voters.length - 1',
        to: 'this.#isFounded || agreeingCount < voters.length / 2 - 0.5',
      },
      {
        file: `${core}/zab/discovery.ts`,
        from: 'if (this.#foundingId === null) return quorum.includes(reached)',
        to: 'if (voters.length > 0) return quorum.includes(reached)',
      },
    ],
    found: scenario('restored-again'),
  },
  {
    id: 'X95',
    bug: 'if weights change, the synced peers are counted without weights',
    origin: '',
    expects: ['Z18'],
    edits: [
      {
        file: `${core}/zab/leading.ts`,
        from: 'return quorumOf(members).includes([this.#state.id, ...synced])',
        to: 'return 2 * members.filter(({ id }) => [this.#state.id, ...synced].includes(id)).length > members.length',
      },
    ],
    found: failing(
      'packages/conclave/test/weighted-ensemble',
      'Z18: a reconfiguration is refused if its quorum would need an absent peer',
    ),
  },
  {
    id: 'X92',
    bug: 'half of the weight of a group is enough, and half of the groups',
    origin: '',
    expects: ['Z9', 'Z1', 'Z3', 'Z11', 'D1'],
    edits: [{ file: quorum, from: 'if (weightThere > half)', to: 'if (weightThere >= half)' }],
    found: scenario('changing-weights', 15),
  },
  {
    id: 'X93',
    bug: 'while two configurations decide, their voters count without weights and groups',
    origin: '',
    expects: ['Z9', 'Z1', 'Z3', 'Z11', 'D1'],
    edits: [
      {
        file: quorum,
        from: 'this.#before = before',
        to: 'this.#before = new MajorityQuorum(before.voters)',
      },
      {
        file: quorum,
        from: 'this.#after = after',
        to: 'this.#after = new MajorityQuorum(after.voters)',
      },
    ],
    found: scenario('changing-weights', 15),
  },
  {
    id: 'X94',
    bug: 'groups are ignored: more than half of the total weight decides',
    origin: '',
    expects: ['Z9', 'Z1', 'Z3', 'Z11', 'D1'],
    edits: [
      {
        file: quorum,
        from: 'groups.set(group, [...(groups.get(group) ?? []), { id, weight }])',
        to: 'groups.set(0, [...(groups.get(0) ?? []), { id, weight }])',
      },
    ],
    found: swarm(),
  },
  {
    id: 'X97',
    bug: 'a looking peer that learns that it is the only voter does not reconsider its vote',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${core}/zab/election.ts`,
        from: '    this.#reconsider()\n    if (nowMs >= this.#nextVoteMs)',
        to: '    if (this.#vote?.leader === 0) this.#reconsider()\n    if (nowMs >= this.#nextVoteMs)',
      },
    ],
    found: failing(
      'packages/core/test/zab/reconfiguration',
      'leads when it learns of the commit without any link',
    ),
  },
  {
    id: 'X98',
    bug: 'a learner ignores the configuration in the vote that tells it that its leader has ended',
    origin: '',
    expects: [],
    edits: [
      {
        file: `${core}/zab/zab.ts`,
        from: 'learn of it.\n      this.learnOf(message.configuration)',
        to: 'learn of it.',
      },
    ],
    found: failing(
      'packages/core/test/zab/reconfiguration',
      'leads when the vote of its former leader has overtaken the COMMIT',
    ),
  },
]
