/**
 * `npm run suite -- discovery [--short] [--repeat N] [--lanes N] [--part N/M] [names]`: identical replicas, as real processes under load, find each other
 * through a real DNS server. It needs Linux, which has all of 127.0.0.0/8, and dnsmasq. The programs without volumes
 * also need PostgreSQL and libfaketime, and their cuts need root.
 */
import { Runner } from '../harness/runner.ts'
import { cutListed, cutUnlisted } from './cuts.ts'
import * as deploys from './deploys.ts'
import { fullExtent, shortExtent } from './extent.ts'
import * as healing from './healing.ts'
import { lostQuorum, lostVoter, swappedAddresses } from './losses.ts'
import * as operations from './operations.ts'
import { bootstrap, upgrade } from './starts.ts'

/** These mostly wait, so they run side by side. */
const waiting = {
  deployment: deploys.deployment,
  'lost-quorum': lostQuorum,
  'lost-voter': lostVoter,
  'swapped-addresses': swappedAddresses,
  upgrade,
  'down-to-one': operations.downToOne,
  evictions: operations.evictions,
  'default-rollout': operations.defaultRollout,
  'killed-beside-new': operations.killedBesideNew,
  growth: operations.growth,
  stops: operations.stops,
  'former-release': operations.formerRelease,
  'volumes-rollout': operations.volumesRollout,
}
/** These limit the time of a write, or keep the cores busy. */
const busy = {
  bootstrap,
  scaling: deploys.scaling,
  'start-first': deploys.rollingStartFirst,
  'stop-first': deploys.rollingStopFirst,
  'blue-green': deploys.blueGreen,
  srv: deploys.srv,
  replacements: deploys.replacements,
}
/** With `volumes=false`. They wait for half a minute or more, and the long form runs each five times. */
const withoutVolumes = {
  'cut-listed': cutListed,
  'cut-unlisted': cutUnlisted,
  'two-of-three': healing.twoOfThree,
  'last-copy-stopped': healing.lastCopyStopped,
  'voter-of-two': healing.voterOfTwo,
  'all-three': healing.allThree,
  'drain-of-one': healing.drainOfOne,
  'cached-dns': healing.cachedDns,
}
const runner = new Runner({ ...waiting, ...busy, ...withoutVolumes }, fullExtent, shortExtent)
/** The short form leaves these out unless they are named. Its other programs, or the test files, take the same steps. */
const longOnly = [
  'deployment',
  'bootstrap',
  'scaling',
  'start-first',
  'stop-first',
  'blue-green',
  'down-to-one',
  'evictions',
  'lost-quorum',
  'killed-beside-new',
  'growth',
  'stops',
  'volumes-rollout',
  ...Object.keys(withoutVolumes).filter((name) => name !== 'two-of-three'),
]
const isChosen = (name: string): boolean =>
  runner.named.length > 0
    ? runner.named.includes(name)
    : !runner.isShort || !longOnly.includes(name)
const chosenOf = (programs: object): string[] => Object.keys(programs).filter(isChosen)
if (runner.isShort) await runner.run(chosenOf({ ...withoutVolumes, ...waiting, ...busy }), 3)
else {
  await runner.run(chosenOf(withoutVolumes), 2, 5)
  await runner.run(chosenOf(waiting), 2)
  await runner.run(chosenOf(busy))
}
runner.finish()
