/**
 * `npm run suite -- discovery [--short] [--repeat N] [--lanes N] [--part N/M] [names]`: identical replicas with volumes, as real processes under load, find each other
 * through a real DNS server. It needs Linux, which has all of 127.0.0.0/8, and dnsmasq.
 */
import { Runner } from '../harness/runner.ts'
import * as deploys from './deploys.ts'
import { fullExtent, shortExtent } from './extent.ts'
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
  'killed-beside-new': operations.killedBesideNew,
  growth: operations.growth,
  stops: operations.stops,
  'former-release': operations.formerRelease,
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
const runner = new Runner({ ...waiting, ...busy }, fullExtent, shortExtent)
/** The short form leaves these out unless they are named. Its other programs, or the test files, take the same steps. */
const longOnly = [
  'deployment',
  'bootstrap',
  'scaling',
  'start-first',
  'stop-first',
  'blue-green',
  'lost-quorum',
  'killed-beside-new',
  'growth',
  'stops',
]
const isChosen = (name: string): boolean =>
  runner.named.length > 0
    ? runner.named.includes(name)
    : !runner.isShort || !longOnly.includes(name)
const chosenOf = (programs: object): string[] => Object.keys(programs).filter(isChosen)
if (runner.isShort) await runner.run(chosenOf({ ...waiting, ...busy }), 3)
else {
  await runner.run(chosenOf(waiting), 2)
  await runner.run(chosenOf(busy))
}
runner.finish()
