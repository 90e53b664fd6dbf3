/** U24: which replicas may start a stopped service, by where they run. */
import { expect, test } from 'vitest'
import type { OwnData } from '../../src/formation/archive/head/own-data.ts'
import { strangerAt } from '../../src/formation/identity/identity.ts'
import type { Head, ReplicaSite } from '../../src/step/archive.ts'

const [laptop, heroku] = ['', 'heroku'].map((name) => ({ name, isPreview: false }))
const preview = { name: 'heroku', isPreview: true }

function verdictOn(
  own: ReplicaSite | undefined,
  site: ReplicaSite | undefined,
  { inherited = false, origin = 'a', ensembleId = 0 } = {},
): string | undefined {
  const head = {
    lineage: [7],
    epoch: 1,
    profile: { epoch: 1, origin: 'a', site },
  } as unknown as Head
  const reading = { head, version: '1', ...(inherited && { inherited }) }
  const data = { ensembleId, lineage: [] } as unknown as OwnData
  return strangerAt(reading, { site: own, origin }, data)?.type
}

test("U24: a server's service is refused to a laptop and a preview, by any route, even after a restart of the database", () => {
  for (const how of [{}, { origin: 'b' }, { inherited: true }])
    expect([laptop, preview].map((own) => verdictOn(own, heroku, how))).toEqual([
      'no-site',
      'preview',
    ])
})

test.each([
  ['another site', { name: 'render', isPreview: false }, heroku, {}],
  ['a laptop, on a copy of the database', laptop, heroku, { inherited: true, origin: 'b' }],
  ["a replica without a site that has the owner's data", laptop, heroku, { ensembleId: 7 }],
  ['a replica without a site, after another', laptop, laptop, {}],
  ['a replica without a site, after 0.12.0', laptop, undefined, {}],
  ['a preview, after a preview', preview, preview, {}],
  ['a server, after a preview', heroku, preview, {}],
])('U24: %s may start the service', (_, own, site, how) => {
  expect(verdictOn(own, site, how)).toBeUndefined()
})
