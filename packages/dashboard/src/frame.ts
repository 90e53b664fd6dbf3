/** The layout of every dashboard page: the HTML head, the navigation, and a headline on the ensemble's state. */
import { createHash } from 'node:crypto'
import type { Status } from 'conclave'
import { waitsForStorage } from 'conclave/internal-host'
import { pageScript } from './page-script.ts'
import { pageStyle } from './page-style.ts'
import { html, moment, trusted, type Markup } from './markup.ts'
import { warningsOf } from './overview-page.ts'
import { sentenceOf, sentenceText, type LeaderTerm } from './sentence.ts'
import { capitalized } from './words.ts'

/** What every page shows. */
export interface FrameFacts {
  readonly status: Status
  readonly term: LeaderTerm | undefined
  readonly isClosed: boolean
  readonly nowMs: number
  readonly place: 'overview' | 'tree'
}

function hashOf(text: string): string {
  return `'sha256-${createHash('sha256').update(text).digest('base64')}'`
}

/** Allows our own style and script by their hashes, requests to the page's own host, and nothing else. */
export const contentSecurityPolicy = [
  "default-src 'none'",
  `style-src ${hashOf(pageStyle)}`,
  `script-src ${hashOf(pageScript)}`,
  "connect-src 'self'",
  "form-action 'self'",
  'img-src data:',
  "base-uri 'none'",
  "frame-ancestors 'self'",
].join('; ')

/** An inline favicon, so that the browser does not request one. */
const icon =
  "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'%3E%3Ccircle cx='8' cy='8' r='6' fill='%233b6fd4'/%3E%3C/svg%3E"

/** Renders the `<main>` element, which the page's script refreshes periodically. */
export function mainPart(
  { status, term, isClosed, place, nowMs }: FrameFacts,
  body: Markup,
): Markup {
  const state = sentenceOf(status, term, nowMs)
  const tone = isClosed ? 'bad' : state.tone
  const noticeTone = tone === 'good' && hasDiscoveryTrouble(status) ? 'warning' : tone
  const title = isClosed
    ? 'This peer is closed'
    : sentenceText({ ...state, parts: state.parts.slice(0, 1) }, String).replace(/, $/, '')
  const sentence = isClosed
    ? 'This peer is closed.'
    : [
        ...capitalizedParts(state.parts).map((part) =>
          typeof part === 'number' ? moment(part) : part,
        ),
        '.',
      ]
  const warnings = isClosed ? [status.reason] : warningsOf(status)
  const viewer = status.id === 0 ? 'this replica' : `peer ${status.id}`
  const current = (one: string): Markup => (one === place ? html`aria-current="page"` : html``)
  return html`<main data-title="${title}" ${waitsForStorage(status) && html`data-outage`}>
    <header>
      <nav aria-label="Pages">
        <a href="?" ${current('overview')}>Overview</a>
        <a href="?znode=%2F" ${current('tree')}>Tree</a>
        <span class="dim">as ${viewer} sees it</span>
      </nav>
      <h1 class="${tone}"><span class="dot ${tone}"></span><span>${sentence}</span></h1>
      ${
        warnings.length > 0 &&
        html`<ul class="notice ${noticeTone}">
          ${warnings.map((one) => html`<li>${capitalized(one)}</li>`)}
        </ul>`
      }
    </header>
    ${body}
  </main>`
}

/** Returns a whole page. */
export function wholePage(main: Markup): string {
  return html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <title>Conclave</title>
        <link rel="icon" href="${icon}" />
        ${trusted(`<style>${pageStyle}</style>`)}
      </head>
      <body>
        ${main}
        <div class="toasts">
          <p id="said" role="status" hidden></p>
          <p id="failed" role="alert" hidden></p>
          <p id="lost" role="timer" hidden></p>
        </div>
        <dialog aria-labelledby="question">
          <p id="question"></p>
          <form method="dialog" class="buttons">
            <button class="quiet" autofocus>Not now</button> <button id="yes" value="yes"></button>
          </form>
        </dialog>
        ${trusted(`<script>${pageScript}</script>`)}
      </body>
    </html> `.text
}

function hasDiscoveryTrouble({ otherEnsembles, discoveryFailure }: Status): boolean {
  return otherEnsembles.length > 0 || discoveryFailure !== undefined
}

function capitalizedParts(parts: readonly (string | number)[]): readonly (string | number)[] {
  return parts.map((part, at) => (at === 0 && typeof part === 'string' ? capitalized(part) : part))
}
