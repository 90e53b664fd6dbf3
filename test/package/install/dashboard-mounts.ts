/** The dashboard in each framework, mounted as the manual says: a page, a refresh and a change. dev-servers.ts has Next.js. */
import assert from 'node:assert/strict'
import { readCode, readText, type Manifest } from '../../support/source-files.ts'
import type { Project } from './project.ts'

const koaVersion = '3.3.1'
const packages = ['fastify', '@nestjs/common', '@nestjs/core', '@nestjs/platform-express']

/** Returns the code in the manual's row for a framework. */
function mountOf(framework: string): string {
  const row = new RegExp(`^\\| [^|]*${framework} \\| \`(server[^\`]+)\``, 'm')
  return row.exec(readText('docs/production/dashboard.md'))?.[1] ?? assert.fail(framework)
}

function koaMount(): string {
  const blocks = readCode('docs/production/dashboard.md', 'js')
  return blocks.find((code) => code.includes('context.respond')) ?? assert.fail('Koa')
}

/** Each makes `server`, and then the `address` at which that listens. */
function frameworks(): Readonly<Record<string, string>> {
  return {
    fastify: `
      const server = (await import('fastify')).fastify()
      ${mountOf('Fastify')}
      const address = await server.listen({ port: 0, host: '127.0.0.1' })`,
    koa: `
      const server = new (await import('koa')).default()
      ${koaMount()}
      const listener = server.listen(0, '127.0.0.1')
      await new Promise((resolve) => listener.once('listening', resolve))
      const address = 'http://127.0.0.1:' + listener.address().port`,
    nest: `
      const { NestFactory } = await import('@nestjs/core')
      class Root {}
      ;(await import('@nestjs/common')).Module({})(Root)
      const server = await NestFactory.create(Root, { logger: false })
      ${mountOf('NestJS')}
      await server.listen(0, '127.0.0.1')
      const address = await server.getUrl()`,
  }
}

const programWith = (mount: string): string => `
  import { join } from 'conclave'
  import { dashboard } from 'conclave/dashboard'
  const app = await join({ ensemble: 'standalone' }, '/shop')
  const pages = dashboard(app.peer, { writable: true, authorize: () => true })
  const session = await app.session()
  await session.create('/note', 'first')
  ${mount}
  const read = async (query) => (await fetch(address + '/admin' + query)).text()
  const form = new URLSearchParams({ action: 'set', znode: '/note', version: 0, format: 'text', value: 'second' })
  const headers = { 'conclave-dashboard': 'change', 'conclave-form': String(form) }
  const { status } = await fetch(address + '/admin?znode=%2Fnote', { method: 'POST', headers })
  const [page, part] = [await read(''), await read('?znode=%2Fnote&part=main')]
  console.log(page.startsWith('<!doctype html>'), status, part.startsWith('<main') && part.includes('second'))
  await app.close()
  process.exit()`

export async function checkDashboardMounts(project: Project, tarball: string): Promise<void> {
  const { devDependencies = {} } = JSON.parse(readText('package.json')) as Manifest
  const versioned = packages.map((name) => `${name}@${devDependencies[name]}`)
  await project.install([tarball, `koa@${koaVersion}`, ...versioned])
  for (const [name, mount] of Object.entries(frameworks())) {
    project.write(`${name}.mjs`, programWith(mount))
    assert.equal((await project.runFresh(`${name}.mjs`)).trim(), 'true 200 true', name)
  }
}
