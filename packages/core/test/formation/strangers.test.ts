/** U24: which replicas may start a stopped service, by where they run. */
import { expect, test } from 'vitest'
import { noEnvironment, type Environment } from '../../src/ensemble/environment.ts'
import type { OwnData } from '../../src/formation/archive/head/own-data.ts'
import { strangerAt, whereaboutsAfter } from '../../src/formation/identity/strangers.ts'
import { describeStranger } from '../../src/formation/support/identity-reasons.ts'
import type { Head } from '../../src/step/archive.ts'

interface Place {
  readonly site?: string
  readonly environment: Environment
}

const at = (site: string, environment: Partial<Environment> = {}): Place => ({
  site,
  environment: { ...noEnvironment, ...environment },
})
const [laptop, cluster] = [at(''), at('kubernetes-1')]
const production = at('railway', { platform: 'Railway', id: 'a' })
const staging = at('railway', { platform: 'Railway', id: 'b' })
const [render, preview] = [at('render'), at('render', { preview: '17' })]
const onBucket = ({ environment }: Place): Place => ({ environment })

/** Returns the profile that a leader at this place writes. */
const ledAt = (place: Place): object => whereaboutsAfter({ epoch: 1 } as Head, place)
const ledByLastRelease = (name: string, isPreview = false): object => ({
  site: { name, isPreview },
})

function strangerOf(own: Place, recorded: object, how: object = {}) {
  const given = { inherited: false, ensembleId: 0, origin: 'a', route: 'a', ...how }
  const profile = { epoch: 1, origin: 'a', route: 'a', ...recorded }
  const head = { lineage: [7], epoch: 1, profile } as unknown as Head
  const reading = { head, version: '1', ...(given.inherited && { inherited: true as const }) }
  const data = { ensembleId: given.ensembleId, lineage: [] } as unknown as OwnData
  return strangerAt(reading, { ...own, ...given, isDatabase: own.site !== undefined }, data)
}

test.each([
  ['a laptop', laptop, ledAt(production), 'add conclave.site=railway to'],
  ['another site', cluster, ledAt(production), 'add conclave.movedToSite=kubernetes-1 to'],
  ['a site, after none', cluster, ledAt(laptop), 'add conclave.movedToSite=kubernetes-1 to'],
  ['another site, after 0.13.0', production, ledByLastRelease('render'), '=railway/a to'],
  ['another environment', staging, ledAt(production), 'add conclave.movedToSite=railway/b to'],
  ['a preview', preview, ledAt(render), 'is the preview of a pull request'],
  ['a preview, after 0.13.0', preview, ledByLastRelease('render'), 'is the preview'],
  ['a preview, after another', preview, ledAt(at('render', { preview: '9' })), '=render/17 to'],
])('U24: %s is refused by any route, even after a restart of the database', (_, own, led, text) => {
  for (const how of [{}, { origin: 'b' }, { inherited: true }])
    expect(describeStranger(strangerOf(own, led, how)!, 'postgres://db/shop')).toMatch(text)
})

test('U24: a bucket is refused to a preview and to another environment, but a copy of it is not', () => {
  const verdictsBy = (route: string): unknown[] =>
    [preview, staging].map(
      (own) => strangerOf(onBucket(own), ledAt(onBucket(production)), { route })?.type,
    )

  expect(verdictsBy('a')).toEqual(['preview', 'environment'])
  expect(verdictsBy('b')).toEqual([undefined, undefined])
})

test.each([
  ['the same environment', production, ledAt(production), {}],
  ['a replica that states no environment', at('railway'), ledAt(production), {}],
  ['any environment, after 0.13.0', staging, ledByLastRelease('railway'), {}],
  ['a declared site', cluster, ledAt(production), { movedToSite: 'kubernetes-1' }],
  ['a declared environment', staging, ledAt(production), { movedToSite: 'railway/b' }],
  ['a laptop, on a copy of the database', laptop, ledAt(render), { inherited: true, origin: 'b' }],
  ["a laptop that has the owner's data", laptop, ledAt(production), { ensembleId: 7 }],
  ['a replica without a site, after another', laptop, ledAt(laptop), {}],
  ['a replica without a site, after a stored head without one', laptop, {}, {}],
  ['a preview, after itself', preview, ledAt(preview), {}],
  ['a preview, after a preview of 0.13.0', preview, ledByLastRelease('render', true), {}],
  ['a server, after a preview', render, ledAt(preview), {}],
])('U24: %s may start the service', (_, own, led, how) => {
  expect(strangerOf(own, led, how)).toBeNull()
})

test.each([
  ['the environment that has inherited it', staging, production, 'railway/a'],
  ['the site that the service has left', render, cluster, 'kubernetes-1'],
  ['a preview', preview, render, 'render/17'],
])('U24: a declaration opens nothing for %s', (_, own, service, movedToSite) => {
  expect(strangerOf(own, ledAt(service), { movedToSite })).not.toBeNull()
})
