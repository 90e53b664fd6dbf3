/** Renders the dashboard's table of topics, maps and limiters. */
import type { StoreState } from '@conclave/recipes'
import { znodeLink } from './links.ts'
import { cell, html, table, type Markup } from './markup.ts'
import { counted, size } from './words.ts'

/** Returns the table. */
export function storeRows(stores: readonly StoreState[]): Markup {
  return table(
    ['Name', 'Size', 'Keys'],
    stores.map(
      ({ path, name, group, kind, keyCount, expiringCount = 0, bytes }) =>
        html`<tr>
          <td>${znodeLink(path, name)} <small>${group} · ${kind}</small></td>
          ${cell('Size', kind === 'direct-map' ? `${size(bytes)} without values` : size(bytes))}
          ${cell('Keys', keyCount !== undefined && keys(keyCount, expiringCount))}
        </tr>`,
    ),
  )
}

/** Expired keys are counted until they are swept, and only reading all keys would tell how many they are. */
function keys(count: number, expiringCount: number): string {
  return `${expiringCount > 0 ? 'up to ' : ''}${counted(count, 'key')}`
}
