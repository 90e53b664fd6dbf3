/** Mutants of formation: a second ensemble, a vote for the wrong replica, a departure that costs the quorum. */
import { failing, type Mutant } from '../mutant.ts'

const core = 'packages/core/src'
const scenarios = 'test/simulated/formation/scenarios'
const numbers = 'test/simulated/formation/numbers'
const votes = 'test/simulated/formation/votes'
const introductions = 'test/simulated/formation/introductions'
const recover = 'packages/conclave/test/discovery/recover'
const policy = 'packages/core/test/formation/policy'

export const formationMutants: readonly Mutant[] = [
  {
    id: 'X136',
    bug: 'a bootstrap does not wait until all peers find the same replicas',
    origin: 'rabbitmq/cluster-operator#662',
    expects: ['F3'],
    edits: [
      {
        file: `${core}/formation/membership/bootstrap.ts`,
        from: 'return dissenter === undefined ? null',
        to: 'return dissenter === undefined || view > 0 ? null',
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
        file: `${core}/formation/membership/bootstrap.ts`,
        from: "if (mustAnswer) problems.push({ address, problem: { type: 'probe-failed', ...last.result } })",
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
        file: `${core}/formation/support/timing.ts`,
        from: 'const agreementMs = 2 * lookupMs.searching',
        to: 'const agreementMs = 0',
      },
      { file: `${core}/formation/membership/search.ts`, from: 'usual: 1', to: 'usual: 0' },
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
        file: `${core}/formation/membership/bootstrap.ts`,
        from: 'if (mismatched !== undefined) return',
        to: 'if (mismatched !== undefined && mismatched.founderCount === 0) return',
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
        from: 'if (state.configuration === this.#checkedConfiguration) return',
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
        file: `${core}/formation/membership/policy.ts`,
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
        file: `${core}/formation/membership/policy.ts`,
        from: 'else if (isCaughtUp &&',
        to: 'else if (silentMs === 0 &&',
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
        file: `${core}/formation/membership/policy.ts`,
        from: 'if (this.#spares.length === 0) return',
        to: "if (this.#spares.length === 0 && silenceOf(voter) > 0) return this.#remove(voter, 'gone')",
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
        file: `${core}/formation/membership/departure.ts`,
        from: 'this.#untilMs = nowMs + withinMs - reserveMs',
        to: 'this.#untilMs = nowMs',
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
        file: `${core}/formation/membership/departure.ts`,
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
        from: "if (obstacle === null) this.#phase = { type: 'serving' }",
        to: "this.#phase = { type: 'serving' }",
      },
    ],
    found: failing(scenarios, 'a newcomer is not ready while a voter is silent'),
  },
  {
    id: 'X240',
    bug: 'the voters never shrink',
    origin: '',
    expects: ['F10'],
    edits: [
      {
        file: `${core}/formation/membership/policy.ts`,
        from: 'const mayShrink = shrink && staying.length > 0',
        to: 'const mayShrink = shrink && staying.length > 9',
      },
    ],
    found: failing(votes, 'two of three are evicted together'),
  },
  {
    id: 'X241',
    bug: 'replicas that close together shrink the voters',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${core}/formation/support/timing.ts`,
        from: 'const fullStopMs = 1_000',
        to: 'const fullStopMs = 0',
      },
    ],
    found: failing(votes, 'after a full stop within a second'),
  },
  {
    id: 'X242',
    bug: 'the voters shrink although the option forbids it',
    origin: '',
    expects: ['F10'],
    edits: [
      {
        file: `${core}/formation/membership/policy.ts`,
        from: 'const mayShrink = shrink && staying.length > 0',
        to: 'const mayShrink = staying.length > 0',
      },
    ],
    found: failing(votes, 'without shrink, any two start again'),
  },
  {
    id: 'X243',
    bug: 'the last voters do not wait for a successor that is listed',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${core}/formation/membership/reconciler.ts`,
        from: 'isListFixed ? [] : discovered',
        to: '!isListFixed ? [] : discovered',
      },
    ],
    found: failing(votes, 'old replicas stop every'),
  },
  {
    id: 'X915',
    bug: 'the last voters get no overtime, because a crashed voter seems to stay',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${core}/formation/membership/departure.ts`,
        from: ' && isLinked(other)',
        to: '',
      },
    ],
    found: failing(votes, 'although the third has crashed'),
  },
  {
    id: 'X916',
    bug: 'the last voters get no overtime, because they stall when it would begin',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${core}/formation/formation.ts`,
        from: "this.#phase.type === 'leaving' && this.#options.shrink",
        to: 'false',
      },
    ],
    found: failing(votes, 'they stall across its beginning'),
  },
  {
    id: 'X917',
    bug: 'the last voters stop their lookups while those still return other addresses',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${core}/formation/membership/reconciler.ts`,
        from: 'discovered.hasGained',
        to: 'false',
      },
    ],
    found: failing(votes, 'the first samples of a slow DNS server'),
  },
  {
    id: 'X244',
    bug: 'the last voters trust a lookup from before their departure',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${core}/formation/membership/reconciler.ts`,
        from: "return areLookupsDone && starting.length === 0 ? 'none' : 'unknown'",
        to: "return 'none'",
      },
    ],
    found: failing(votes, 'a single replica hands over'),
  },
  {
    id: 'X245',
    bug: 'a failed probe from before a replica has started counts against it',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${core}/formation/discovery/neighbours.ts`,
        from: 'last.askedMs < heard.firstMs',
        to: 'last.askedMs < 0',
      },
    ],
    found: failing('packages/core/test/formation/neighbours', 'a probe from before'),
  },
  {
    id: 'X420',
    bug: 'a record that vanishes between two lookups is taken for a static one',
    origin: '',
    expects: ['F11'],
    edits: [
      {
        file: `${core}/formation/discovery/neighbours.ts`,
        from: 'isSearching || discovered.awaitsFirstChange',
        to: 'isSearching',
      },
    ],
    found: failing(votes, 'a slow successor is awaited'),
  },
  {
    id: 'X246',
    bug: 'a voter whose address is vacant keeps its vote',
    origin: '',
    expects: ['F12'],
    edits: [
      {
        file: `${core}/formation/support/timing.ts`,
        from: 'const deadMs = 1_000',
        to: 'const deadMs = Infinity',
      },
    ],
    found: failing(votes, 'loses its vote within two seconds'),
  },
  {
    id: 'X247',
    bug: 'a vote moves to another zone at once',
    origin: '',
    expects: ['F12'],
    edits: [
      {
        file: `${core}/formation/membership/policy.ts`,
        from: '(conditionOf(spare).syncedMs ?? 0) >= stabilizationMs',
        to: '(conditionOf(spare).syncedMs ?? 0) >= 0',
      },
    ],
    found: failing(votes, 'votes spread over the zones'),
  },
  {
    id: 'X248',
    bug: 'two votes move to other zones together',
    origin: '',
    expects: ['F12'],
    edits: [
      {
        file: `${core}/formation/membership/policy.ts`,
        from: 'sinceSpreadMs < stabilizationMs',
        to: 'sinceSpreadMs < 0',
      },
    ],
    found: failing(votes, 'votes spread over the zones'),
  },
  {
    id: 'X249',
    bug: 'an observer that cannot be reached gets a vote',
    origin: '',
    expects: ['F4'],
    edits: [
      {
        file: `${core}/formation/membership/policy.ts`,
        from: "isCaughtUp && reach === 'answered'",
        to: 'isCaughtUp',
      },
    ],
    found: failing(votes, 'the leader cannot reach'),
  },
  {
    id: 'X250',
    bug: 'a replica that cannot be reached is ready',
    origin: '',
    expects: ['F6'],
    edits: [
      {
        file: `${core}/formation/membership/readiness.ts`,
        from: '!heard.reached.includes(own.boot)',
        to: 'heard.reached.includes(0)',
      },
    ],
    found: failing(votes, 'the leader cannot reach'),
  },
  {
    id: 'X251',
    bug: 'a replica that may begin alone does so as early as three',
    origin: '',
    expects: ['F3'],
    edits: [{ file: `${core}/formation/membership/search.ts`, from: 'ofFew: 4', to: 'ofFew: 1' }],
    found: failing(votes, 'waits for several lookups'),
  },
  {
    id: 'X252',
    bug: 'a stored address introduces whoever answers there',
    origin: '',
    expects: ['F9'],
    edits: [
      {
        file: `${core}/formation/discovery/discovered-peers.ts`,
        from: 'if (Math.abs(listedMs - last.askedMs) > sightingMs) return',
        to: 'if (listedMs === -Infinity) return',
      },
    ],
    found: failing(introductions, 'empty replicas at such an address'),
  },
  {
    id: 'X253',
    bug: 'every peer that is heard is introduced',
    origin: '',
    expects: ['F9'],
    edits: [
      {
        file: `${core}/formation/discovery/discovered-peers.ts`,
        from: 'this.isDirectoryListed(one.directoryId) || this.#listsUs(one))',
        to: 'one.atMs >= 0)',
      },
    ],
    found: failing(introductions, 'is no second ensemble'),
  },
  {
    id: 'X254',
    bug: 'only its own discovery introduces others to a peer',
    origin: '',
    expects: ['F3'],
    edits: [
      {
        file: `${core}/formation/discovery/discovered-peers.ts`,
        from: 'this.isDirectoryListed(one.directoryId) || this.#listsUs(one))',
        to: 'this.isDirectoryListed(one.directoryId))',
      },
    ],
    found: failing(introductions, 'a replica that is unlisted'),
  },
  {
    id: 'X255',
    bug: 'replicas with different names mix',
    origin: '',
    expects: ['F9'],
    edits: [
      {
        file: `${core}/formation/membership/bootstrap.ts`,
        from: 'name !== undefined && name !== own',
        to: "name === ''",
      },
    ],
    found: failing(introductions, 'names keep them apart'),
  },
  {
    id: 'X256',
    bug: 'data under another name does not prevent a bootstrap',
    origin: '',
    expects: ['F3'],
    edits: [
      {
        file: `${core}/formation/membership/bootstrap.ts`,
        from: 'else if (answer.hasData && !discovered.hasRegistry) {',
        to: 'else if (answer.isLeaving) {',
      },
    ],
    found: failing(introductions, 'a misspelt name'),
  },
  {
    id: 'X257',
    bug: 'a peer forgets that its ensemble was replaced',
    origin: '',
    expects: ['F13'],
    edits: [
      {
        file: `${core}/formation/formation.ts`,
        from: "this.#mark('isSuperseded')",
        to: "this.#mark('hasSeenData')",
      },
    ],
    found: failing(recover, 'stays stopped'),
  },
]
