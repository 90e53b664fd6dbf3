/** `npm run acceptance -- NAME [arguments]`: runs one suite of real processes. The first comment of its file has the arguments. */
import { runNamed } from '../support/run-named.ts'

await runNamed('acceptance', {
  listed: ['test/system/acceptance/run.ts', 'listed members and their recipes under faults'],
  discovery: ['test/system/acceptance/discovery/run.ts', 'replicas that find each other by DNS'],
  bucket: ['test/system/acceptance/bucket/run.ts', 'the option backup on a real object store'],
  registry: ['test/system/acceptance/registry/run.ts', 'shared storage as the ensemble'],
  identity: [
    'test/system/acceptance/identity/run.ts',
    'previews, copies and other secrets beside a service',
  ],
  losses: ['test/system/acceptance/losses/run.ts', 'the loss of all replicas of a service'],
  locks: ['test/system/acceptance/locks/run.ts', 'the lock table under faults, and its switch'],
  queue: ['test/system/acceptance/queue/run.ts', 'a work queue under faults, and at its limit'],
  pair: ['test/system/acceptance/pair/run.ts', 'two replicas under faults and in upgrades'],
  reads: ['test/system/acceptance/reads/run.ts', 'default reads of a map under faults'],
  cache: ['test/system/acceptance/direct-maps/run.ts', 'a direct map under faults and rollouts'],
  outages: ['test/system/acceptance/outages/run.ts', 'a shared storage that is down, slow or full'],
  passwords: ['test/system/acceptance/passwords/run.ts', 'a database whose password expires'],
  stopping: ['test/system/acceptance/stopping.ts', "the README's program under signals"],
  programs: [
    'test/system/acceptance/programs/run.ts',
    'kinds of programs at a stop signal, with Conclave and without',
  ],
  rollouts: ['test/system/acceptance/web-rollouts/run.ts', 'web frameworks in a rollout'],
  stores: ['test/system/acceptance/stores/run.ts', 'the stores for sessions and rate limits'],
  memory: ['test/system/memory/run.ts', 'replicas that fill small containers'],
})
