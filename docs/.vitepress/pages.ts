/**
 * The pages of the site: the Markdown in docs/, and every file or folder of the repository that it links to. Paths are
 * relative to the root of the repository.
 */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join, posix } from 'node:path'
import { fileURLToPath } from 'node:url'
import Slugger from 'github-slugger'
import MarkdownIt from 'markdown-it'

export const root = fileURLToPath(new URL('../..', import.meta.url))

export interface Page {
  readonly markdown: string
  readonly links: readonly string[]
  readonly anchors: readonly string[]
}

const parser = new MarkdownIt({ html: true })
const languages = /^(ts|js|json|yaml|sh|sql|html|css|toml)$/

export const isExternal = (link: string): boolean => /^[a-z]+:/.test(link)

/** Returns where a link on the page of `from` leads. As on GitHub, a leading slash stands for the root of the repository. */
export function targetOf(from: string, link: string): { path: string; anchor: string | undefined } {
  const [file = '', anchor] = decodeURI(link).split('#')
  const base = file.startsWith('/') ? '.' : posix.dirname(from)
  return { path: file === '' ? from : posix.join(base, file).replace(/\/$/, ''), anchor }
}

/** Returns the address of a page, without an extension. VitePress would take a name with a dot for an asset or a hidden file. */
export function routeOf(path: string): string {
  if (path === 'docs/README.md') return '/index'
  const route = path.startsWith('docs/') ? path.slice('docs'.length) : `/repository/${path}`
  return route.replace(/\.md$/, '').replaceAll('.', '_')
}

/** Returns what a link on the page of `from` becomes in the site. */
export function hrefOf(from: string, link: string): string {
  const { path, anchor } = targetOf(from, link)
  return `${routeOf(path)}.md${anchor === undefined ? '' : `#${anchor}`}`
}

/** Returns the pages by their paths. Throws if a link or an anchor leads nowhere. */
export function readPages(): ReadonlyMap<string, Page> {
  const pages = new Map(markdownIn('docs').map((path) => [path, readPage(path)]))
  const dead: string[] = []
  // The loop also visits the pages that it adds.
  for (const [from, { links }] of pages) {
    for (const link of links) {
      const { path, anchor } = targetOf(from, link)
      if (!pages.has(path) && isInRepository(path)) pages.set(path, readPage(path))
      const page = pages.get(path)
      if (page === undefined || (anchor !== undefined && !page.anchors.includes(anchor))) {
        dead.push(`${from}: ${link}`)
      }
    }
  }
  if (dead.length > 0) throw new Error(`dead links:\n${dead.join('\n')}`)
  return pages
}

const isInRepository = (path: string): boolean =>
  !path.startsWith('..') && existsSync(join(root, path))
const isFolder = (path: string): boolean => statSync(join(root, path)).isDirectory()

/** Leaves out what a build or a run has put there. */
function entriesOf(folder: string): string[] {
  return readdirSync(join(root, folder))
    .filter((name) => !/^(\..*|node_modules|dist|data)$/.test(name))
    .map((name) => `${folder}/${name}`)
}

function markdownIn(path: string): string[] {
  if (isFolder(path)) return entriesOf(path).flatMap(markdownIn)
  return path.endsWith('.md') ? [path] : []
}

function markdownOf(path: string): string {
  const title = `# \`${path}\`\n\n`
  if (isFolder(path)) {
    return (
      title +
      entriesOf(path)
        .map((entry) => `- [${posix.basename(entry)}](/${entry})\n`)
        .join('')
    )
  }
  const extension = posix.extname(path).slice(1).replace('mjs', 'js')
  if (/^(png|svg)$/.test(extension)) return `${title}![${path}](/${path})\n`
  const text = readFileSync(join(root, path), 'utf8')
  if (extension === 'md') return text
  return `${title}~~~~~~${languages.test(extension) ? extension : ''}\n${text.trimEnd()}\n~~~~~~\n`
}

function readPage(path: string): Page {
  const markdown = markdownOf(path)
  const tokens = parser.parse(markdown, {})
  const slugger = new Slugger()
  const anchors = tokens
    .filter((_, at) => tokens[at - 1]?.type === 'heading_open')
    .map(({ children }) => slugger.slug((children ?? []).map(({ content }) => content).join('')))
  const links = tokens
    .flatMap(({ children }) => children ?? [])
    .flatMap((token) => token.attrGet('href')?.toString() ?? [])
    .filter((link) => !isExternal(link))
  return { markdown, links, anchors }
}
