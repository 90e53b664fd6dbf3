/** Makes the maps of an app, of either kind. table/map-kinds.ts also refuses a name that another process uses for the other kind. */
import { childPath } from '@conclave/core/internal'
import { badOption, flagOption } from '@conclave/runtime'
import { LRUCache } from 'lru-cache'
import type { DirectRouter } from '../channels/direct-router.ts'
import { encodeName } from '../support/encoding/names.ts'
import { mapFolders } from '../table/map-kinds.ts'
import type { Tables } from '../table/table.ts'
import { DirectMap, type DirectMapOptions } from '../map/direct/direct-map.ts'
import { DirectMaps } from '../map/direct/direct-maps.ts'
import type { DirectMapsHost } from '../map/direct/holders.ts'
import { SharedMap, type MapOptions } from '../map/shared-map.ts'

/** An app uses at most this many maps at a time. */
const maxNameCount = 1_000

export class AppMaps {
  readonly #host: DirectMapsHost
  readonly #tables: Tables
  readonly #appPath: string
  readonly #router: () => DirectRouter
  readonly #isDirectByName = new LRUCache<string, boolean>({ max: maxNameCount })
  #direct: DirectMaps | undefined

  /** `router` throws if the app has no relay. */
  constructor(host: DirectMapsHost, tables: Tables, appPath: string, router: () => DirectRouter) {
    this.#host = host
    this.#tables = tables
    this.#appPath = appPath
    this.#router = router
  }

  /** Returns the path of a map. */
  pathOf(name: string, isDirect: boolean): string {
    const folder = childPath(this.#appPath, isDirect ? mapFolders.direct : mapFolders.logged)
    return childPath(folder, encodeName(name, 'one of the maps'))
  }

  open<T>(name: string, options?: MapOptions | DirectMapOptions): SharedMap<T> | DirectMap<T> {
    const isDirect = flagOption(
      (options as Partial<DirectMapOptions> | undefined)?.direct,
      'direct',
    )
    const path = this.pathOf(name, isDirect)
    if (this.#isDirectByName.get(name) === !isDirect) {
      const advice = `this app already uses map ${name} ${isDirect ? 'without' : 'with'} direct: true; give each kind of map its own name`
      throw badOption('direct', isDirect, advice)
    }
    const map = isDirect
      ? new DirectMap<T>(this.#directMaps, this.#tables, name, path, options as DirectMapOptions)
      : new SharedMap<T>(this.#tables, name, path, options)
    this.#isDirectByName.set(name, isDirect)
    return map
  }

  get #directMaps(): DirectMaps {
    return (this.#direct ??= new DirectMaps(this.#host, this.#router()))
  }
}
