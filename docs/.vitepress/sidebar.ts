/** The sidebar is docs/README.md: a group for each heading, and an entry for each list item that begins with a link. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { DefaultTheme } from 'vitepress'
import { hrefOf, root } from './pages.ts'

const contents = 'docs/README.md'

export function readSidebar(): DefaultTheme.SidebarItem[] {
  const [, ...parts] = readFileSync(join(root, contents), 'utf8').split(/^## /m)
  return parts.map((part, at) => ({
    text: part.slice(0, part.indexOf('\n')),
    collapsed: at > 0,
    items: [...part.matchAll(/^ *- \[(.+?)\]\((.+?)\)/gm)].map(([, text = '', link = '']) => ({
      text: text.replaceAll('`', ''),
      link: hrefOf(contents, link),
    })),
  }))
}
