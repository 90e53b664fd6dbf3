/** Mutants of formation: a second ensemble, a vote for the wrong replica, a departure that costs the quorum. */
import { failing, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const scenarios = 'test/simulated/formation/scenarios.test.ts'
const numbers = 'test/simulated/formation/numbers.test.ts'
const policy = 'packages/core/test/formation/policy.test.ts'

export const formationMutants: readonly Mutant[] = [
  {
    id: 'X136',
    bug: 'a bootstrap does not wait until all peers find the same replicas',
    origin: 'rabbitmq/cluster-operator#662',
    expects: ['F3'],
    edits: [
      {
        file: `${core}/formation/bootstrap.ts`,
        from: 'if (apart === undefined) return null',
        to: 'if (apart === undefined || view > 0) return null',
      },
    ],
    found: failing(scenarios, 'replicas that find different others wait'),
  },
  {
    id: 'X137',
    bug: 'a bootstrap ignores discovered addresses that do not answer',
    origin: '',
    expects: ['F3'],
    edits: [
      {
        file: `${core}/formation/bootstrap.ts`,
        from: 'return `every discovered address must answer, but ${last.result.failure}`',
        to: 'continue',
      },
    ],
    found: failing(scenarios, 'a discovered address that does not answer'),
  },
  {
    id: 'X138',
    bug: 'a peer that has seen data bootstraps once the survivor is stopped',
    origin: 'hashicorp/raft#122',
    expects: ['F3'],
    edits: [
      {
        file: `${core}/formation/formation.ts`,
        from: "this.#mark('hasSeenData')",
        to: "this.#mark('mayBind')",
      },
    ],
    found: failing(scenarios, 'empty newcomers do not outvote a survivor'),
  },
  {
    id: 'X139',
    bug: 'a bootstrap begins as soon as the peers agree',
    origin: 'rabbitmq/rabbitmq-server#3075',
    expects: ['F3'],
    edits: [
      {
        file: `${core}/formation/search.ts`,
        from: 'const agreementMs = 2_000',
        to: 'const agreementMs = 0',
      },
    ],
    found: failing(scenarios, 'an agreement must last'),
  },
  {
    id: 'X140',
    bug: 'peers with different counts of voters bootstrap',
    origin: 'dkron-io/dkron#673',
    expects: ['F3'],
    edits: [
      {
        file: `${core}/formation/bootstrap.ts`,
        from: 'if (odd !== undefined) {',
        to: 'if (odd !== undefined && odd.founderCount === 0) {',
      },
    ],
    found: failing(scenarios, 'replicas with different counts of voters'),
  },
  {
    id: 'X141',
    bug: 'a bootstrap needs every founder',
    origin: 'k3s-io/k3s#1391',
    expects: ['F2'],
    edits: [
      {
        file: `${core}/zab/election.ts`,
        from: ' || (isBound && mayFound)',
        to: '',
      },
    ],
    found: failing(scenarios, 'a bootstrap resumes without its first founder'),
  },
  {
    id: 'X142',
    bug: 'a link counts although its number is bound to another directory',
    origin: '',
    expects: ['F1'],
    edits: [
      {
        file: `${core}/zab/zab.ts`,
        from: 'state.id === 0 || state.isImpostor(peer)',
        to: 'state.id === 0',
      },
    ],
    found: failing(numbers, 'a link under a number of another directory'),
  },
  {
    id: 'X143',
    bug: 'an open link outlives the binding of its number',
    origin: '',
    expects: ['F1'],
    edits: [
      {
        file: `${core}/zab/zab.ts`,
        from: 'if (state.configuration === this.#checked) return',
        to: 'if (state.isBound) return',
      },
    ],
    found: failing(numbers, 'an open link is broken'),
  },
  {
    id: 'X144',
    bug: 'a number is given out while its sessions live',
    origin: '',
    expects: ['F1'],
    edits: [
      {
        file: `${core}/formation/policy.ts`,
        from: '!isTaken && !hasSessions(id)',
        to: '!isTaken',
      },
    ],
    found: failing(policy, 'gives out no number that has sessions'),
  },
  {
    id: 'X145',
    bug: 'an observer that is behind gets a vote',
    origin: '',
    expects: ['F4'],
    edits: [
      {
        file: `${core}/formation/policy.ts`,
        from: 'else if (isCaughtUp) this',
        to: 'else if (silentMs === 0) this',
      },
    ],
    found: failing(policy, 'gives a vote only to an observer that has caught up'),
  },
  {
    id: 'X146',
    bug: 'a voter that is gone is removed without a successor',
    origin: '',
    expects: ['F4'],
    edits: [
      {
        file: `${core}/formation/policy.ts`,
        from: 'if (this.#spares.length > 0) {\n        this.#members.delete(voter.id)',
        to: "if (this.#spares.length > 0 || !isLeaving) {\n        this.#remove(voter, 'gone')",
      },
    ],
    found: failing(policy, 'keeps a voter that is gone'),
  },
  {
    id: 'X147',
    bug: 'a closing voter goes before its departure is committed',
    origin: '',
    expects: ['F5'],
    edits: [
      {
        file: `${core}/formation/departure.ts`,
        from: 'const maxLeavingMs = 8_000',
        to: 'const maxLeavingMs = 0',
      },
    ],
    found: failing(scenarios, 'three old replicas stop at once'),
  },
  {
    id: 'X148',
    bug: 'a closing observer goes without a word',
    origin: '',
    expects: ['F5'],
    edits: [
      {
        file: `${core}/formation/departure.ts`,
        from: 'member === undefined || member.hasLeft === true',
        to: "member?.role !== 'voter' || member.hasLeft === true",
      },
    ],
    found: failing(scenarios, 'ten replicas become three'),
  },
  {
    id: 'X149',
    bug: 'a newcomer is ready as soon as it is synced',
    origin: '',
    expects: ['F6'],
    edits: [
      {
        file: `${core}/formation/formation.ts`,
        from: 'this.#hasJoined ||= ready && this.#waitsFor === null',
        to: 'this.#hasJoined ||= ready',
      },
    ],
    found: failing(scenarios, 'a newcomer is not ready while a voter is silent'),
  },
]
