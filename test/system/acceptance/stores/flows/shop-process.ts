/** One replica of shop.ts. Its argument has the options of `join`. */
import type { AddressInfo } from 'node:net'
import type { ReplicaOptions } from 'conclave'
import { join } from 'conclave/recipes'
import { answerRequests, tell } from '../../../../support/processes/ipc.ts'
import { sites, type Framework } from './sites.ts'

/** Which app serves: the one that runs the peer, one that shares that peer, or a client of it. */
export type Via = 'own' | 'sharer' | 'client'

export type ShopRequest =
  | { readonly type: 'serve'; readonly framework: Framework; readonly via: Via }
  | { readonly type: 'status' }

const options = JSON.parse(process.argv[2] ?? '') as ReplicaOptions & {
  readonly listen: { readonly host: string; readonly port: number }
  readonly secret: string
}
const app = await join(options, '/shop')
const { listen, secret } = options
const apps = {
  own: () => app,
  sharer: () => join(options, '/shop'),
  client: () =>
    join({ ensemble: `${listen.host}:${listen.port}`, secret, replica: false }, '/shop'),
}

answerRequests(async (request: ShopRequest) => {
  if (request.type === 'status') return app.peer.status().peer
  const own = await apps[request.via]()
  return ((await sites[request.framework](own)).address() as AddressInfo).port
})
tell('ready')
