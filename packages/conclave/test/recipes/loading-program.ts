/** A replica for get-or-set.real.test.ts. Its loads end when the test says so. */
import { open, type OpenOptions } from 'conclave'
import { join, type MapOptions } from 'conclave/recipes'
import { answerRequests } from '../../../../test/support/processes/ipc.ts'

export type Request =
  | { readonly type: 'prepare'; readonly name: 'map' | 'direct' }
  | { readonly type: 'call'; readonly name: 'map' | 'direct'; readonly count: number }
  | { readonly type: 'count' | 'finish' }

const joining = open(JSON.parse(process.argv[2] ?? '') as OpenOptions).then((peer) =>
  join(peer, '/shop'),
)
let gate = Promise.withResolvers<number>()
let loadCount = 0

function load(): Promise<number> {
  loadCount += 1
  return gate.promise
}

answerRequests(async (request: Request) => {
  const app = await joining
  const mapOf = (name: string) => app.map<number>(name, { direct: name === 'direct' } as MapOptions)
  switch (request.type) {
    case 'prepare':
      gate = Promise.withResolvers()
      loadCount = 0
      return mapOf(request.name).set('first', 0, { timeoutMs: Infinity })
    case 'call':
      return Promise.all(
        Array.from({ length: request.count }, () => mapOf(request.name).getOrSet('key', load)),
      )
    case 'count':
      return loadCount
    case 'finish':
      gate.resolve(process.pid)
      return undefined
  }
})
