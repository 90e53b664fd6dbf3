/** The dashboard as services deploy it: on a bucket, behind a login, and behind Debian's nginx. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import express, { type Request } from 'express'
import session from 'express-session'
import type { Page } from 'playwright-core'
import { join } from 'conclave'
import { dashboard } from 'conclave/dashboard'
import type { Queue } from 'conclave/recipes'
import { expressSessionStore } from 'conclave/stores'
import { freePorts } from '../../support/processes/free-ports.ts'
import { until } from '../../support/processes/waiting.ts'
import { S3Bucket } from './s3-bucket.ts'
import { addFailed, confirm, mailsQuery, refreshed, rowOf, type Visit } from './site.ts'

const nginx = '/usr/sbin/nginx'
const secret = 'c3'.repeat(32)
const bounce = (): Error => new Error('no such mailbox')

/** Goes from the overview to the queue, finds a failed job, and retries it. */
async function retryFromOverview(page: Page, mails: Queue): Promise<void> {
  await page.locator('#queues').getByRole('link', { name: 'mails' }).click()
  await page.getByRole('searchbox', { name: 'Find a job' }).fill('mail-1')
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'Search by id' }).waitFor()
  await rowOf(page, 'mail-1').getByRole('button', { name: 'Retry' }).click()
  await confirm(page, 'Retry', 'mail-1')
  await page.getByText('Job mail-1 is retried.').waitFor()
  await page.getByRole('link', { name: '1 waiting' }).waitFor()
  assert.equal((await mails.get('mail-1'))?.state, 'waiting')
}

async function serviceOnBucket(visit: Visit) {
  // With these, the SDK looks nowhere else for credentials.
  const variables = { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: 'test' }
  Object.assign(process.env, variables, { AWS_EC2_METADATA_DISABLED: 'true' })
  const bucket = new S3Bucket()
  const ensemble = `s3://bucket/shop?endpoint=${(await visit.serve(bucket.listener)).slice(0, -1)}`
  const source = { ensemble, secret, dir: await visit.folder(), listen: { host: '127.0.0.1' } }
  const app = await join(source, '/shop', { closeOnSignals: false, onError: () => undefined })
  visit.resources.defer(() => app.close({ timeoutMs: 1_000 }).catch(() => undefined))
  const address = await visit.serve(dashboard(app.peer, { authorize: () => true, writable: true }))
  return { bucket, app, mails: app.queue('mails'), address }
}

export async function onBucket(visit: Visit): Promise<void> {
  const { mails, address } = await serviceOnBucket(visit)
  await addFailed(mails, 3, bounce)
  const page = await visit.open(address)

  await page.locator('h1', { hasText: '1 of 1 voter' }).waitFor()
  await retryFromOverview(page, mails)
}

export async function inOutage(visit: Visit): Promise<void> {
  const { bucket, app, mails, address } = await serviceOnBucket(visit)
  await addFailed(mails, 3, bounce)
  const page = await visit.open(address + mailsQuery)
  await page.getByRole('link', { name: '3 failed' }).waitFor()
  // Only the page of the queue is open while these appear.
  await app.schedule('report', '@yearly', () => undefined).resume()
  await app.schedules('reminders').set('user-7', new Date(Date.now() + 86_400_000))
  await refreshed(page)
  await refreshed(page)

  bucket.isDown = true
  mails.add(0, { timeoutMs: 1_000 }).catch(() => undefined)

  await page.getByText(/These counts are (\d\d s|\d+ min) old/).waitFor()
  const text = await page.locator('main').innerText()
  assert.match(text, /3 failed.*cannot be listed or searched until the shared storage is back/s)
  assert.doesNotMatch(text, /there is a leader/)
  await visit.look(page, 'outage')
  await page.goto(address)
  await page.locator('#jobs').getByText('report').waitFor()
  await page.getByRole('searchbox').fill('user-7')
  await page.keyboard.press('Enter')
  await page.locator('#keys').getByText('cannot be searched now').waitFor()
  bucket.isDown = false
  await page.locator('#keys').getByRole('link', { name: 'user-7' }).waitFor()
}

export async function behindLogin(visit: Visit): Promise<void> {
  const { peer, app, mails } = await visit.shop()
  await addFailed(mails, 3, bounce)
  const store = expressSessionStore(session, app, 'sessions', { hashKeys: true })
  const userOf = (request: Request) => request.session as { name?: unknown }
  const authorize = (request: Request): boolean => userOf(request).name === 'ada'
  const server = express()
    .use(session({ secret, store, resave: false, saveUninitialized: false }))
    .use(express.urlencoded())
    .get('/favicon.ico', (_, response) => void response.sendStatus(204))
    .get('/login', (_, response) => void response.send('<form method="post"><input name="name">'))
    .post('/login', (request, response) => {
      userOf(request).name = (request.body as { name?: unknown }).name
      request.session.save(() => response.redirect('/admin'))
    })
    .use((request, response, next) => (userOf(request).name ? next() : response.redirect('/login')))
    .use('/admin', dashboard(peer, { authorize, writable: true }))
  const address = await visit.serve(server)
  const page = await visit.open(`${address}admin`)
  const logIn = async (name: string): Promise<void> => {
    await page.getByRole('textbox').fill(name)
    await page.keyboard.press('Enter')
    await page.waitForURL(/admin/)
  }

  await logIn('eve')
  await page.getByText('You may not see this page').waitFor()
  await page.goto(`${address}login`)
  await logIn('ada')
  await retryFromOverview(page, mails)

  await page.context().clearCookies()
  await page.getByText(/Not up to date since .* perhaps a login/).waitFor()
  await page.getByRole('button', { name: 'Pause' }).click()
  await page.getByRole('alert').getByText('Another page has answered, perhaps a login').waitFor()
  assert.equal((await mails.counts()).isPaused, false)
}

/** Starts nginx with these locations, and returns its address. */
async function startNginx(visit: Visit, locations: string): Promise<string> {
  if (!existsSync(nginx)) throw new Error('there is no nginx: install the Debian package nginx')
  const [folder, [port = 0]] = [await visit.folder(), await freePorts(1)]
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  await writeFile(`${folder}/users`, `ada:{PLAIN}${secret}\n`)
  await writeFile(
    `${folder}/nginx.conf`,
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off;
      ${temporary.map((name) => `${name}_temp_path ${name};`).join(' ')}
      server { listen 127.0.0.1:${port}; ${locations} }
    }`,
  )
  const flags = ['-p', folder, '-c', 'nginx.conf', '-e', 'error.log']
  const child = spawn(nginx, flags, { stdio: 'inherit' })
  const ended = once(child, 'exit')
  visit.resources.defer(async () => {
    child.kill()
    await ended
  })
  const address = `http://127.0.0.1:${port}/`
  await until('nginx answers', () => fetch(address).then(Boolean, () => false))
  return address
}

export async function behindNginx(visit: Visit): Promise<void> {
  const { peer, mails, address: admitting } = await visit.shop()
  await addFailed(mails, 3, bounce)
  const byDefault = await visit.serve(dashboard(peer))
  const address = await startNginx(
    visit,
    `location /ops/conclave/ { auth_basic ops; auth_basic_user_file users; proxy_pass ${admitting}; }
    location /plain/ { proxy_pass ${byDefault}; }
    location /current/ { proxy_http_version 1.1; proxy_pass ${byDefault}; }`,
  )
  const statusOf = async (path: string): Promise<number> => (await fetch(address + path)).status

  const statuses = await Promise.all(['ops/conclave/', 'plain/', 'current/'].map(statusOf))
  assert.deepEqual(statuses, [401, 403, 403])
  const httpCredentials = { username: 'ada', password: secret }
  const page = await visit.open(`${address}ops/conclave/`, { httpCredentials })
  await retryFromOverview(page, mails)
  assert.equal(new URL(page.url()).pathname, '/ops/conclave/')
}
