/**
 * The dashboard's browser script, as a string. It refetches the page every two seconds and patches only the
 * differences, so nothing flickers and the focus is kept. The pages are also readable without it.
 *
 * It polls, because an open event stream would keep the application's server from closing.
 */
export const pageScript = String.raw`'use strict'
const pollMs = 2000
const lost = document.getElementById('lost')
const failed = document.getElementById('failed')
let main = document.querySelector('main')
let lostAt

const two = (number) => String(number).padStart(2, '0')

// Returns ' UTC', ' UTC-8' or ' UTC+5:30'. Each date has its own offset, because of daylight saving time.
const zoneOf = (date) => {
  const offset = date.getTimezoneOffset()
  if (offset === 0) return ' UTC'
  const [hours, minutes] = [Math.floor(Math.abs(offset) / 60), Math.abs(offset) % 60]
  return ' UTC' + (offset < 0 ? '+' : '-') + hours + (minutes === 0 ? '' : ':' + two(minutes))
}

// Converts timestamps to local time. Today's are formatted by hand, because the first Intl formatter loads slowly.
const showTimes = (root) => {
  const now = new Date()
  const today = now.toDateString()
  for (const element of root.querySelectorAll('time')) {
    const date = new Date(element.dateTime)
    const isToday = date.toDateString() === today
    const year = date.getFullYear() === now.getFullYear() ? undefined : 'numeric'
    const day = isToday ? '' : date.toLocaleDateString([], { year, month: 'short', day: 'numeric' }) + ', '
    const seconds = element.className === 'seconds' ? ':' + two(date.getSeconds()) : ''
    element.textContent = day + two(date.getHours()) + ':' + two(date.getMinutes()) + seconds + zoneOf(date)
  }
}

// Shows the full date and time on hover.
document.addEventListener('mouseover', ({ target }) => {
  if (target.dateTime) target.title = new Date(target.dateTime).toLocaleString([], { timeZoneName: 'short' })
})

// The forms that the user has edited, which a refresh must not overwrite.
const touched = new WeakSet()
const touch = ({ target }) => touched.add(target.closest('[data-own]') ?? target)
document.addEventListener('input', touch)

// Patches the old element to match the new one.
const update = (old, next) => {
  for (const { name } of [...old.attributes]) {
    if (name !== 'open' && !next.hasAttribute(name)) old.removeAttribute(name)
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value)
  }
  const [before, after] = [[...old.childNodes], [...next.childNodes]]
  // A notice that comes or goes must not shift the form that has the focus, so the nodes around that are patched apart.
  const form = document.activeElement?.closest('[data-own]') ?? null
  const twin = form && [...next.querySelectorAll('[data-own]')].find((one) => one.dataset.own === form.dataset.own)
  const [from, to] = [before.findIndex((one) => one.contains(form)), after.findIndex((one) => one.contains(twin ?? null))]
  if (from < 0 || to < 0) return patch(old, before, after, null)
  patch(old, before.slice(0, from), after.slice(0, to), before[from])
  patch(old, before.slice(from), after.slice(to), null)
}

// Patches some children of an element. Further ones go before the node that is given as their end.
const patch = (parent, before, after, end) => {
  for (let at = 0; at < Math.max(before.length, after.length); at += 1) {
    const [from, to] = [before[at], after[at]]
    if (to === undefined) from.remove()
    else if (from === undefined) parent.insertBefore(to, end)
    else if (from.isEqualNode(to)) continue
    else if (from.nodeType !== 1 || from.nodeName !== to.nodeName) from.replaceWith(to)
    else if (from.dataset.own !== to.dataset.own) from.replaceWith(to)
    else if (!touched.has(from)) update(from, to)
  }
}

// A list that the user has unfolded stays with its lock, although the rows are patched by their position.
const keepingFolds = (change) => {
  const folds = () => [...main.querySelectorAll('details[data-fold]')]
  const unfolded = new Set(folds().filter(({ open }) => open).map(({ dataset }) => dataset.fold))
  change()
  for (const fold of folds()) fold.open = unfolded.has(fold.dataset.fold)
}

const showTitle = () => (document.title = main.dataset.title + ' · Conclave')

// The errors of changes during an outage no longer apply after it.
const clearErrors = () => {
  failed.hidden = true
  for (const output of main.querySelectorAll('output')) output.textContent = ''
}

const poll = async () => {
  try {
    const address = new URL(location.href)
    address.searchParams.set('part', 'main')
    const response = await fetch(address, { cache: 'no-store', signal: AbortSignal.timeout(10000) })
    if (!response.ok) throw new Error('the answer was ' + response.status)
    const text = await response.text()
    const next = new DOMParser().parseFromString(text, 'text/html').querySelector('main[data-title]')
    if (next === null) throw new Error('this is another page now, perhaps a login')
    showTimes(next)
    if (main.hasAttribute('data-outage') && !next.hasAttribute('data-outage')) clearErrors()
    keepingFolds(() => update(main, next))
    showTitle()
    lostAt = undefined
    lost.hidden = true
  } catch (error) {
    lostAt ??= new Date().toLocaleTimeString() + zoneOf(new Date())
    lost.textContent = 'Not up to date since ' + lostAt + ': ' + error.message + '. Trying again.'
    lost.hidden = false
  }
}

const repeat = () =>
  setTimeout(async () => {
    if (!document.hidden) await poll()
    repeat()
  }, pollMs)

document.addEventListener('visibilitychange', () => document.hidden || poll())
document.addEventListener('submit', async (event) => {
  const form = event.target
  if (!form.matches('.change')) return
  event.preventDefault()
  touch(event)
  const output = form.querySelector('output')
  const button = form.querySelector('button')
  button.disabled = true
  output.textContent = 'Working…'
  failed.hidden = true
  try {
    // CSRF protection: other sites cannot send this header without a CORS preflight.
    const headers = { 'conclave-dashboard': 'change' }
    let body = new URLSearchParams(new FormData(form))
    // Fastify refuses a form as the body unless it has a parser for that, so a small one goes into a header.
    if (String(body).length <= 4000) {
      headers['conclave-form'] = String(body)
      body = undefined
    }
    const response = await fetch(location.href, { method: 'POST', headers, body, signal: AbortSignal.timeout(25000) })
    const text = await response.text()
    // A proxy answers with a page of its own, or with nothing.
    const isOwn = response.headers.get('content-type')?.startsWith('text/plain') && text !== ''
    if (!isOwn) throw new Error(response.ok ? 'Another page has answered, perhaps a login.' : 'The answer was ' + response.status + '.')
    if (!response.ok) throw new Error(text)
    const address = new URL(location.href)
    address.search = text
    // With a fragment, the browser would not load the same page again.
    address.hash = ''
    location.replace(address)
  } catch (error) {
    output.textContent = error.message
    button.disabled = false
    if (form.isConnected) return
    // A refresh may have removed the form, for example because the job cannot be read either.
    failed.textContent = button.textContent + ' has failed: ' + error.message
    failed.hidden = false
  }
})

showTimes(document)
showTitle()
// Paint before the first poll, which competes for the CPU if the peer runs on this machine.
if (main.querySelector('[data-soon]') === null) repeat()
else requestAnimationFrame(() => setTimeout(() => poll().then(repeat)))
`
