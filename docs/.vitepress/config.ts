/** The manual as a site. The pages are written for GitHub, so this gives them the same anchors and the same link targets. */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { slug } from 'github-slugger'
import { defineConfig, type MarkdownEnv, type MarkdownRenderer } from 'vitepress'
import { hrefOf, isExternal, readPages, root, routeOf, targetOf } from './pages.ts'
import { readSidebar } from './sidebar.ts'

/** VitePress reads one folder, so it gets a copy of each page there. */
const copies = 'docs/dist/pages'
const originals = new Map<string, string>()
const pages = readPages()
rmSync(join(root, copies), { recursive: true, force: true })
for (const [path, { markdown }] of pages) {
  const name = `${routeOf(path).slice(1)}.md`
  if (originals.has(name)) throw new Error(`${path} and ${originals.get(name)} have one address`)
  originals.set(name, path)
  mkdirSync(dirname(join(root, copies, name)), { recursive: true })
  writeFileSync(join(root, copies, name), markdown)
}

function readAsOnGitHub(markdown: MarkdownRenderer): void {
  markdown.core.ruler.after('inline', 'as-on-github', ({ tokens, env }) => {
    const { relativePath } = env as MarkdownEnv
    const from = originals.get(relativePath)
    if (from === undefined) return
    for (const token of tokens.flatMap(({ children }) => children ?? [])) {
      const [href, src] = [token.attrGet('href'), token.attrGet('src')]
      if (href !== null && !isExternal(href)) token.attrSet('href', hrefOf(from, href))
      if (src !== null) {
        const folder = posix.dirname(`${copies}/${relativePath}`)
        token.attrSet('src', posix.relative(`/${folder}`, `/${targetOf(from, src).path}`))
      }
      // Vue would evaluate {{ … }}.
      if (token.type === 'code_inline') token.attrSet('v-pre', '')
    }
  })
}

export default defineConfig({
  title: 'Conclave',
  description: 'Locks, leader election, cron jobs and rate limits inside your Node.js services',
  srcDir: join(root, copies),
  outDir: 'dist/site',
  cacheDir: 'dist/cache',
  metaChunk: true,
  // Without an icon, browsers ask for /favicon.ico.
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: { anchor: { slugify: slug }, attrs: { disable: true }, config: readAsOnGitHub },
  // The search index is one large chunk, which loads only when somebody searches.
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
  themeConfig: {
    sidebar: readSidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        // Source files and the lists of API names would bury the pages that explain them.
        _render: (text, env, markdown) =>
          /(?<!\.api)\.md$/.test(originals.get(env.relativePath) ?? '')
            ? markdown.render(text, env)
            : '',
        miniSearch: {
          // A singular and its plural are one word.
          options: { processTerm: (term) => term.toLowerCase().replace(/(?<=..[^s])s$/, '') },
          searchOptions: {
            boostDocument: (id: string) =>
              /^\/(internals|decisions|repository)\//.test(id) ? 0.3 : 1,
          },
        },
      },
    },
  },
})
