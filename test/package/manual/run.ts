/**
 * `npm run suite -- manual`: starts `npm run manual`, and reads the site in Chromium, wide and narrow. `--screenshots FOLDER`
 * saves pictures. Needs Debian's `chromium`. `--links` builds no site, and only checks the links and anchors of the Markdown.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { cpSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { Browser, Page } from 'playwright-core'
import { freePorts } from '../../support/processes/free-ports.ts'
import { until } from '../../support/processes/waiting.ts'
import { listFiles, readText, root } from '../../support/source-files.ts'
import { openPage, startBrowser } from '../dashboard/browser.ts'
import { run } from '../install/project.ts'

const { screenshots, links: checksOnlyLinks } = parseArgs({
  options: { screenshots: { type: 'string' }, links: { type: 'boolean', default: false } },
}).values
const screens = { wide: { width: 1_440, height: 900 }, narrow: { width: 375, height: 800 } }
const firstResults = {
  'job ran twice': '/production/troubleshooting.html',
  'rotate secret': '/security.html',
  migration: '/start/scripts-and-workers.html',
}
/** Pages with wide tables, long names, pictures and source code. */
const widePages = [
  'options',
  'warnings',
  'performance',
  'command-line',
  'repository/README',
  'repository/examples/fastify-service_ts',
]
const [port = 0] = await freePorts(1)
const origin = `http://127.0.0.1:${port}`

/** The build checks the links of the Markdown. This checks what has become of them. */
function checkBuiltLinks(): void {
  const names = readdirSync(join(root, 'docs/dist/site'), { recursive: true, encoding: 'utf8' })
  const pages = new Map(
    names
      .filter((name) => name.endsWith('.html'))
      .map((name) => [`/${name}`, readText(`docs/dist/site/${name}`)]),
  )
  for (const [path, html] of pages) {
    assert.doesNotMatch(
      html,
      /<(script|link|img)\b[^>]*="(https?:)?\/\//,
      `${path} needs the network`,
    )
    for (const [, href = ''] of html.matchAll(/<a\b[^>]* href="([^":]+)"/g)) {
      const { pathname, hash } = new URL(href, origin + path)
      const wanted = hash === '' ? '<h' : ` id="${decodeURI(hash.slice(1))}"`
      assert.ok(
        pages.get(pathname.replace(/\/$/, '/index.html'))?.includes(wanted),
        `${path}: ${href}`,
      )
    }
  }
  const sidebar =
    /<aside class="VPSidebar".*?<\/aside>/s.exec(pages.get('/index.html') ?? '')?.[0] ?? ''
  const unlisted = listFiles()
    .flatMap((path) => /^docs(\/(?!api\/|decisions\/|README).+)\.md$/.exec(path)?.[1] ?? [])
    .filter((route) => !sidebar.includes(`href="${route}.html"`))
  assert.deepEqual(unlisted, [], 'pages that docs/README.md does not list')
  console.log(`the links of ${pages.size} pages lead somewhere`)
}

async function checkDeadLinksFail(): Promise<void> {
  const scratch = mkdtempSync(join(tmpdir(), 'conclave-manual-'))
  try {
    for (const path of ['docs/.vitepress', 'docs/package.json', 'tsconfig.base.json']) {
      cpSync(join(root, path), join(scratch, path), { recursive: true })
    }
    symlinkSync(join(root, 'docs/node_modules'), join(scratch, 'docs/node_modules'))
    const dead = ['gone.md', '#gone', '../examples/gone.ts']
    const links = ['#no_node-in-070', ...dead].map((link) => `[link](${link})`)
    writeFileSync(join(scratch, 'docs/README.md'), `# \`NO_NODE\` in 0.7.0\n\n${links.join(' ')}\n`)
    const report = ['dead links:', ...dead.map((link) => `docs/README.md: ${link}`)].join('\n')
    await assert.rejects(run('npm', ['run', 'build'], { cwd: join(scratch, 'docs') }), (error) =>
      String(error).includes(report),
    )
    console.log('a dead link or anchor fails the build')
  } finally {
    rmSync(scratch, { recursive: true })
  }
}

async function checkLayout(page: Page, name: string): Promise<void> {
  if (screenshots !== undefined) {
    await page.screenshot({
      path: join(screenshots, `${name.replace(/\W/g, '-')}.png`),
      animations: 'disabled',
    })
  }
  const overflow = 'document.documentElement.scrollWidth - document.documentElement.clientWidth'
  assert.equal(await page.evaluate(overflow), 0, `${name} scrolls sideways`)
  const broken = '[...document.images].filter((one) => one.complete && !one.naturalWidth).length'
  assert.equal(await page.evaluate(broken), 0, `${name} has a broken picture`)
}

async function checkSearch(page: Page, screen: string): Promise<void> {
  for (const [query, path] of Object.entries(firstResults)) {
    await page.getByRole('button', { name: 'Search' }).click()
    await page.locator('#localsearch-input').fill(query)
    const first = page.locator(`.results li:first-child a.result[href^="${path}"]`)
    await first.waitFor()
    await checkLayout(page, `${screen} search ${query}`)
    await first.click()
    await page.waitForURL(({ pathname }) => pathname === path)
  }
}

async function checkScreen(browser: Browser, screen: keyof typeof screens): Promise<void> {
  const { page, errors } = await openPage(browser, origin, { viewport: screens[screen] })
  page.setDefaultTimeout(90_000)
  await page.waitForFunction("'__vue_app__' in document.querySelector('#app')")
  await checkLayout(page, `${screen} contents`)
  if (screen === 'narrow') await page.getByRole('button', { name: 'Menu' }).click()
  await page.locator('.VPSidebar').getByRole('link', { name: 'Installing' }).click()
  await page.getByRole('heading', { level: 1, name: 'Installing' }).waitFor()
  await checkLayout(page, `${screen} installing`)
  await checkSearch(page, screen)
  for (const name of widePages) {
    await page.goto(`${origin}/${name}.html`)
    await checkLayout(page, `${screen} ${name}`)
  }
  assert.deepEqual(errors, [])
  await page.close()
  console.log(`${screen}: the sidebar and the search work, and no page scrolls sideways`)
}

if (checksOnlyLinks) {
  await run('npm', ['ci', '--include=dev', '--ignore-scripts', '--prefer-offline'], {
    cwd: join(root, 'docs'),
  })
  // A computed path, because the types of that file need the dependencies of the site.
  const reader = new URL('../../../docs/.vitepress/pages.ts', import.meta.url)
  const { readPages } = (await import(reader.href)) as { readPages: () => Map<string, unknown> }
  console.log(`the links of ${readPages().size} pages lead somewhere`)
  process.exit(0)
}

// npm passes no signal on, so the server gets a process group.
const server = spawn('npm', ['run', 'manual', '--', '--port', String(port)], {
  cwd: root,
  detached: true,
  stdio: ['ignore', 'inherit', 'inherit'],
})
server.unref()
process.on('exit', () => {
  if (server.pid !== undefined && server.exitCode === null) process.kill(-server.pid)
})
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1))

function isServing(): Promise<boolean> {
  assert.equal(server.exitCode, null, 'npm run manual has ended')
  return fetch(origin, { method: 'HEAD' }).then(
    ({ ok }) => ok,
    () => false,
  )
}

await until('the site is served', isServing, 720_000)
await run('node', ['node_modules/typescript-native/bin/tsc', '-p', 'docs/.vitepress'], {
  cwd: root,
})
checkBuiltLinks()
await checkDeadLinksFail()
const browser = await startBrowser()
try {
  await checkScreen(browser, 'wide')
  await checkScreen(browser, 'narrow')
} finally {
  await browser.close()
}
