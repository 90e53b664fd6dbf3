/**
 * The dashboard's browser script, as a string. It refetches the page every two seconds and patches only the
 * differences, so nothing flickers and the focus is kept. The pages are also readable without it.
 *
 * No click may hit another button than the one that was meant. So a list of the class `steady` keeps its rows and its place
 * while the user points at it, and the second click of a double click is ignored.
 *
 * It polls, because an open event stream would keep the application's server from closing.
 */
export const pageScript = String.raw`'use strict'
const pollMs = 2000
const oldMs = 6000
const doubleClickMs = 600
const saidMs = 10000
const said = document.getElementById('said')
const dialog = document.querySelector('dialog')
const lost = document.getElementById('lost')
const failed = document.getElementById('failed')
let main = document.querySelector('main')
// When the page was last refreshed, and why the attempts since then have failed.
let freshMs = Date.now()
let failure
let pollCount = 0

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

// The second click of a double click would land on whatever has taken the place of the first one's target.
let deafTimer
const ignoreClicks = () => {
  clearTimeout(deafTimer)
  document.body.classList.add('deaf')
  deafTimer = setTimeout(() => document.body.classList.remove('deaf'), doubleClickMs)
}

// The steady list that the mouse is in.
let pointed = null
const point = ({ type, target, pointerType }) => {
  if (dialog.open || document.body.classList.contains('deaf')) return
  pointed = type === 'pointerleave' || pointerType === 'touch' ? null : target.closest('.steady')
}
for (const type of ['pointerover', 'pointermove', 'pointerleave']) document.documentElement.addEventListener(type, point)

// During a refresh: the list that stays as it is, and the elements that must survive, each with its twin in the new page.
let held = null
let anchors = []
let heldMs
// The row of a steady list that outlasts the user's change, and so has to show it.
let changedRow = null

// Patches the old element to match the new one.
const update = (old, next) => {
  for (const { name } of [...old.attributes]) {
    if (name !== 'open' && !next.hasAttribute(name)) old.removeAttribute(name)
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value)
  }
  let [before, after] = [[...old.childNodes], [...next.childNodes]]
  // A notice that comes or goes must not shift an anchor, so the nodes between the anchors are patched apart.
  for (const [kept, twin] of anchors) {
    const [from, to] = [before.findIndex((one) => one.contains(kept)), after.findIndex((one) => one.contains(twin))]
    if (from < 0 || to < 0) continue
    patch(old, before.slice(0, from), after.slice(0, to), before[from])
    before = before.slice(from)
    after = after.slice(to)
  }
  patch(old, before, after, null)
}

// Patches some children of an element. Further ones go before the node that is given as their end.
const patch = (parent, before, after, end) => {
  for (let at = 0; at < Math.max(before.length, after.length); at += 1) {
    const [from, to] = [before[at], after[at]]
    if (to === undefined) from.remove()
    else if (from === undefined) parent.insertBefore(to, end)
    else if (from === held || from.isEqualNode(to)) continue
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

const showTitle = () => (document.title = (lost.hidden ? main.dataset.title : 'Not up to date') + ' · Conclave')

const ageOf = (sinceMs) => {
  const seconds = Math.round((Date.now() - sinceMs) / 1000)
  return seconds < 120 ? seconds + ' s' : seconds < 7200 ? Math.round(seconds / 60) + ' min' : Math.round(seconds / 3600) + ' h'
}

// A replica that has died or hangs cannot say so itself, so its last page must lose its colours here.
const showAge = () => {
  const since = new Date(freshMs)
  const cause = failure ?? 'no answer yet'
  lost.hidden = failure === undefined && (document.hidden || Date.now() - freshMs < oldMs)
  lost.textContent = 'Not up to date since ' + since.toLocaleTimeString() + zoneOf(since) + ', ' + ageOf(freshMs) + ' ago: ' + cause + '. Trying again.'
  document.body.classList.toggle('old', !lost.hidden)
  showTitle()
}

// The errors of changes during an outage no longer apply after it.
const clearErrors = () => {
  failed.hidden = true
  for (const output of main.querySelectorAll('output')) output.textContent = ''
}

// A steady list keeps the row. The refresh that ends that also enables the buttons again.
const strike = (row) => {
  row.classList.add('gone')
  for (const one of row.querySelectorAll('button')) one.disabled = true
}

const refresh = (next) => {
  const twinOf = (kept) => [...next.querySelectorAll('[data-own]')].find((one) => one.dataset.own === kept.dataset.own)
  const list = pointed?.isConnected ? pointed : main.querySelector('.steady:has(:focus-visible)')
  if (held !== list) heldMs = freshMs
  held = list && twinOf(list) ? list : null
  const form = document.activeElement?.closest('[data-own]')
  const kept = [...main.querySelectorAll('[data-own]')].filter((one) => one === held || one === form)
  anchors = kept.map((one) => [one, twinOf(one) ?? null])
  const top = held?.getBoundingClientRect().top
  keepingFolds(() => update(main, next))
  if (held === null) return void (changedRow = null)
  if (held.contains(changedRow)) twinOf(changedRow) ? update(changedRow, twinOf(changedRow)) : strike(changedRow)
  held.dataset.held = 'This list stands still while you are in it' + (Date.now() - heldMs < oldMs ? '' : ', and is ' + ageOf(heldMs) + ' old')
  // What is above the list may have grown or shrunk. The next refresh removes this style.
  main.style.transform = 'translateY(' + (top - held.getBoundingClientRect().top) + 'px)'
}

// A page that has chosen a list by itself must not choose another at its next refresh.
const keepAddress = () => {
  const search = main.querySelector('[data-address]')?.dataset.address
  if (search && search !== location.search) history.replaceState(null, '', new URL(search + location.hash, location.href))
}

const poll = async () => {
  const serial = (pollCount += 1)
  try {
    const address = new URL(location.href)
    address.searchParams.set('part', 'main')
    const response = await fetch(address, { cache: 'no-store', signal: AbortSignal.timeout(10000) })
    if (!response.ok) throw new Error('the answer was ' + response.status)
    const text = await response.text()
    const next = new DOMParser().parseFromString(text, 'text/html').querySelector('main[data-title]')
    if (next === null) throw new Error('this is another page now, perhaps a login')
    if (serial !== pollCount) return
    showTimes(next)
    if (main.hasAttribute('data-outage') && !next.hasAttribute('data-outage')) clearErrors()
    refresh(next)
    keepAddress()
    freshMs = Date.now()
    failure = undefined
  } catch (error) {
    if (serial === pollCount) failure = error.message
  }
  showAge()
}

const repeat = () =>
  setTimeout(async () => {
    if (!document.hidden) await poll()
    repeat()
  }, pollMs)

// Repeats what the user has typed into the fields that matter.
const questionOf = (form) => {
  const filled = [...form.querySelectorAll('[data-confirmed]')].filter(({ value }) => value !== '')
  const lines = filled.map(({ labels, value }) => labels[0].firstChild.textContent.trim() + ': ' + value.slice(0, 300))
  return [form.dataset.question, lines.join('\n')].join('\n\n').trim()
}

const isConfirmed = (question, button) =>
  new Promise((resolve) => {
    const yes = document.getElementById('yes')
    document.getElementById('question').textContent = question
    yes.textContent = button.textContent
    yes.className = button.classList.contains('danger') ? 'danger' : ''
    dialog.returnValue = ''
    dialog.onclose = () => resolve(dialog.returnValue === 'yes')
    dialog.showModal()
  })

// Returns the outcome of a change.
const send = async (fields) => {
  // CSRF protection: other sites cannot send this header without a CORS preflight.
  const headers = { 'conclave-dashboard': 'change' }
  // Fastify refuses a form as the body unless it has a parser for that, so a small one goes into a header.
  const isSmall = String(fields).length <= 4000
  if (isSmall) headers['conclave-form'] = String(fields)
  const body = isSmall ? undefined : fields
  const response = await fetch(location.href, { method: 'POST', headers, body, signal: AbortSignal.timeout(25000) })
  const [text, type] = [await response.text(), response.headers.get('content-type') ?? '']
  // A proxy answers with a page of its own, or with nothing.
  if (!response.ok) throw new Error((type.startsWith('text/plain') && text) || 'The answer was ' + response.status + '.')
  const outcome = type.startsWith('application/json') ? JSON.parse(text) : {}
  if (response.redirected || !(outcome.next ?? outcome.message)) throw new Error('Another page has answered, perhaps a login.')
  return outcome
}

let saidTimer
const say = ({ message, link }) => {
  said.textContent = message + ' '
  if (link) said.append(Object.assign(document.createElement('a'), { href: link.href, textContent: link.words }))
  said.hidden = false
  clearTimeout(saidTimer)
  saidTimer = setTimeout(() => (said.hidden = true), saidMs)
}

document.addEventListener('visibilitychange', () => document.hidden || poll())
failed.addEventListener('click', () => (failed.hidden = true))
document.addEventListener('submit', async (event) => {
  const form = event.target
  if (form.matches('.change, dialog form')) ignoreClicks()
  if (!form.matches('.change')) return
  event.preventDefault()
  const [output, button, row] = [form.querySelector('output'), form.querySelector('button'), form.closest('tr')]
  const fields = new URLSearchParams(new FormData(form))
  if (form.dataset.question && !(await isConfirmed(questionOf(form), button))) return
  touch(event)
  button.disabled = true
  if (output) output.textContent = 'Working…'
  failed.hidden = said.hidden = true
  try {
    const outcome = await send(fields)
    // Without the fragment, so that the browser loads even the same page again.
    if (outcome.next) return location.replace(new URL(outcome.next, location.href))
    say(outcome)
    if (row?.dataset.own) changedRow = row
    else if (row && form.isConnected) strike(row)
    form.reset()
    touched.delete(form)
    await poll()
  } catch (error) {
    button.disabled = false
    // A refresh may have removed the form, for example because the znode cannot be read either.
    if (output?.isConnected) return (output.textContent = error.message)
    touched.delete(form)
    failed.textContent = button.textContent + ' has failed: ' + error.message
    failed.hidden = false
  }
})

showTimes(document)
keepAddress()
showTitle()
setInterval(showAge, 1000)
// Paint before the first poll, which competes for the CPU if the peer runs on this machine.
if (main.querySelector('[data-soon]') === null) repeat()
else requestAnimationFrame(() => setTimeout(() => poll().then(repeat)))
`
