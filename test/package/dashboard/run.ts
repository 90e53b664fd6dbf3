/**
 * `npm run suite -- dashboard [CHECK…]`: the pages of `conclave/dashboard` in one Chromium. Without a name, it runs all checks.
 * `--pictures FOLDER` saves screenshots at 400 and 1,280 px, and from `tour` the pictures of the manual. With `--measure`, `tour` prints
 * how long the first screen takes with 10,000 znodes and 1,000 sessions. Needs Debian's `chromium` and `nginx`.
 */
import { parseArgs } from 'node:util'
import { startBrowser } from './browser.ts'
import { checkOldPages } from './old-pages.ts'
import * as operating from './operating.ts'
import * as setups from './setups.ts'
import { Visit } from './site.ts'
import { operateGroups } from './tenants.ts'
import { tour } from './tour.ts'
import { operateWorkflow } from './workflows.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { pictures: { type: 'string' }, measure: { type: 'boolean' } },
})
const checks = new Map<string, readonly [(visit: Visit) => Promise<void>, string]>([
  ['remove', [operating.removeOne, 'only the job that was meant is removed, after a confirmation']],
  ['errors', [operating.groupErrors, 'errors are grouped and retried, and a job is found by id']],
  ['page', [operating.stayOnPage, 'a retry keeps the page, and a list keeps its state']],
  ['throughput', [operating.showThroughput, 'a backlog shows its rate, chart and time left']],
  ['growth', [operating.showGrowth, 'a backlog that grows has no time left']],
  ['groups', [operateGroups, 'a group is found, paused, limited, retried and cleared']],
  ['workflow', [operateWorkflow, 'a workflow shows its calls, takes a signal, and is cancelled']],
  ['error', [operating.readError, 'a long error is wide and cut, and unfolds with its stack']],
  ['states', [operating.showStates, 'each state of a queue has its badge']],
  ['ages', [operating.growAges, 'without a write, ages grow and "no worker" appears']],
  ['outage', [setups.inOutage, 'an outage shows the last counts, and denies no schedule']],
  ['old', [checkOldPages, 'a page whose replica hangs turns grey, and shows its age']],
  ['lock', [operating.followLock, "a lock's page has its waiters"]],
  ['pause', [operating.pauseOnce, 'a double click on Pause pauses']],
  ['bucket', [setups.onBucket, 'a queue is operated on a bucket']],
  ['login', [setups.behindLogin, 'a login admits an administrator, and its end is shown']],
  ['nginx', [setups.behindNginx, 'the pages work below a path of nginx, but not by default']],
  ['tour', [() => tour(browser, values), 'all pages work on three peers with a service']],
])
const chosen = (positionals.length > 0 ? positionals : [...checks.keys()]).map((name) => {
  const check = checks.get(name)
  if (check !== undefined) return [name, ...check] as const
  throw new Error(`there is no check ${name}: choose from ${[...checks.keys()].join(', ')}`)
})

await using browser = await startBrowser()
for (const [name, check, sentence] of chosen) {
  try {
    await using visit = new Visit(browser, values.pictures)
    await check(visit)
    console.log(`${name}: ${sentence}`)
  } catch (error) {
    console.error(`${name} has FAILED:`, error)
    process.exitCode = 1
  }
}
