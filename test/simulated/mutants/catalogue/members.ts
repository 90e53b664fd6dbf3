/** Mutants of reconfigurations, weights and groups. */
import { scenario, swarm, type Mutant } from '../mutant.ts'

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
    id: 'X92',
    bug: 'half of the weight of a group is enough, and half of the groups',
    expects: ['Z9', 'Z1', 'Z3', 'Z11', 'D1'],
    edits: [{ file: quorum, from: 'if (weightThere > half)', to: 'if (weightThere >= half)' }],
    found: scenario('changing-weights', 15),
  },
  {
    id: 'X93',
    bug: 'while two configurations decide, their voters count without weights and groups',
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
]
