/** The style sheet of the dashboard: light and dark, and one column of rows on a phone. */
export const pageStyle = `
:root {
  color-scheme: light dark;
  --back: #f6f7f9; --card: #fff; --text: #1d2129; --dim: #626a78; --line: #e3e6eb; --link: #2a5bc0;
  --good: #16733f; --warning: #9a6200; --bad: #c2342c; --busy: #2a5bc0;
  --soft-warning: #fdf3dc; --soft-bad: #fdeceb; --soft-good: #e6f4ec; --soft-busy: #e8eefb;
}
@media (prefers-color-scheme: dark) {
  :root {
    --back: #14171c; --card: #1c2027; --text: #e4e7ec; --dim: #98a1b0; --line: #2c323c; --link: #8fb2ff;
    --good: #55c48a; --warning: #e3b04b; --bad: #ff8a80; --busy: #8fb2ff;
    --soft-warning: #332a15; --soft-bad: #3a2020; --soft-good: #19301f; --soft-busy: #1f2a44;
  }
}
* { box-sizing: border-box; }
body { margin: 0; background: var(--back); color: var(--text); font: 15px/1.5 system-ui, sans-serif; overflow-wrap: anywhere; }
main { max-width: 70rem; margin: 0 auto; padding: 1.25rem 1.5rem 3rem; }
a { color: var(--link); text-decoration: none; overflow-wrap: anywhere; }
a:hover { text-decoration: underline; }
:focus-visible { outline: 2px solid var(--link); outline-offset: 2px; border-radius: 3px; }
h1, h2, h3, p, ul, ol, dl, dd { margin: 0; padding: 0; }
ul, ol { list-style: none; }
header nav { display: flex; gap: 1.25rem; align-items: baseline; font-size: .9rem; }
header nav a { padding: .25rem 0; color: var(--dim); border-bottom: 2px solid transparent; }
header nav a[aria-current] { color: var(--text); border-color: var(--link); font-weight: 600; }
header nav .dim { margin-left: auto; }
h1 { display: flex; gap: .75rem; margin: 1.25rem 0; font-size: 1.45rem; line-height: 1.35; font-weight: 600; text-wrap: pretty; }
h1 .dot { width: .8rem; height: .8rem; margin-top: .6rem; }
h2 { margin-bottom: .6rem; font-size: 1rem; }
h3 { font-size: .95rem; }
section { margin-top: 1.75rem; }
small { display: block; color: var(--dim); font-size: .8rem; overflow-wrap: anywhere; }
.dim, .empty, ::placeholder { color: var(--dim); }
.count { margin-left: .25rem; color: var(--dim); font-weight: 400; }
.good { --tone: var(--good); --soft: var(--soft-good); }
.warning { --tone: var(--warning); --soft: var(--soft-warning); }
.bad { --tone: var(--bad); --soft: var(--soft-bad); }
.busy { --tone: var(--busy); --soft: var(--soft-busy); }
small.bad, small.warning, dt.bad { color: var(--tone); }
.dot { display: inline-block; flex: none; width: .55rem; height: .55rem; border-radius: 50%; background: var(--tone, var(--dim)); }
.badge { padding: .1rem .5rem; border-radius: 1rem; background: var(--soft, var(--back)); color: var(--tone, var(--dim)); font-size: .8rem; white-space: nowrap; }
.notice { margin: 0 0 1.25rem; padding: .6rem .9rem; border-radius: 8px; background: var(--soft); color: var(--tone); overflow-wrap: anywhere; }
.toasts { position: fixed; inset: auto 1rem 1rem; z-index: 1; display: grid; gap: .5rem; justify-items: center; pointer-events: none; }
.toasts p { max-width: 44rem; padding: .6rem 1.1rem; border-radius: 8px; background: var(--bad); color: var(--card); box-shadow: 0 4px 16px #0004; }
.old main { filter: grayscale(1); opacity: .6; }
#said { background: var(--text); }
#said a { color: inherit; font-weight: 600; text-decoration: underline; }
#said a, #failed { pointer-events: auto; cursor: pointer; }
.deaf, .deaf #said a { pointer-events: none; }
dialog { width: 28rem; padding: 1.25rem; border: 1px solid var(--line); border-radius: 10px; background: var(--card); color: inherit; box-shadow: 0 8px 32px #0004; }
#question { white-space: pre-line; }
dialog::backdrop { background: #0006; }
dialog .buttons { justify-content: flex-end; margin-top: 1.1rem; }
.peers { display: grid; grid-template-columns: repeat(auto-fit, minmax(15rem, 1fr)); gap: .75rem; margin-top: 0; }
.card, .timeline, .activity, table, .partitions, .events, .empty { background: var(--card); border: 1px solid var(--line); border-radius: 8px; }
.card { padding: .75rem 1rem; font-size: .875rem; }
.card h3 { margin-bottom: .15rem; }
.card h3 em { font-style: normal; font-weight: 400; }
.leader { border-color: var(--link); }
.empty { padding: .75rem 1rem; }
.title { font-size: 1.2rem; overflow-wrap: anywhere; }
.timeline { margin: 0 0 .75rem; padding: .75rem 1rem; font-size: .8rem; }
.timeline svg { display: block; max-width: 100%; margin-bottom: .4rem; }
.timeline rect { fill: var(--tone); }
.attempts th:nth-child(2) { width: 40%; }
.attempts th:nth-child(4):last-child { width: 18%; }
.facts small { display: inline; }
table { width: 100%; table-layout: fixed; border-spacing: 0; font-size: .9rem; }
caption { padding: 0 0 .35rem; color: var(--dim); font-size: .85rem; text-align: left; }
th, td { padding: .55rem 1rem; text-align: left; vertical-align: top; overflow-wrap: anywhere; }
th { color: var(--dim); font-size: .8rem; font-weight: 500; white-space: nowrap; }
td { border-top: 1px solid var(--line); }
th:nth-child(-n + 2) { width: 29%; }
th:nth-child(3), th:nth-child(4) { width: 13%; }
th:nth-child(4):last-child { width: 29%; }
.none { color: var(--dim); }
td strong { font-weight: 600; }
table + table { margin-top: 1rem; }
time, .number { font-variant-numeric: tabular-nums; }
h1 time { white-space: nowrap; }
.finder { display: flex; gap: 1rem; align-items: center; margin-top: 1.75rem; }
.finder + section { margin-top: 1.25rem; }
h2 + .finder, .finder + [role='status'] { margin: 0 0 .75rem; }
input, textarea, button { padding: .45rem .7rem; border: 1px solid var(--line); border-radius: 6px; background: var(--card); color: inherit; font: inherit; }
.finder input { flex: 0 1 22rem; min-width: 0; }
.partitions, .events { padding: .75rem 1rem; font-size: .9rem; }
.partitions + .partitions { margin-top: .75rem; }
.partitions h3 .dim { font-weight: 400; }
.partitions dl { display: grid; grid-template-columns: fit-content(50%) 1fr; gap: .2rem 1.25rem; margin-top: .4rem; }
.partitions dd { color: var(--dim); overflow-wrap: anywhere; }
.events li { display: grid; grid-template-columns: 10rem 1fr; gap: .25rem 1rem; padding: .3rem 0; }
.events time { color: var(--dim); }
.events .dot { margin-right: .35rem; }
.path { display: flex; flex-wrap: wrap; margin-bottom: -.5rem; font-size: 1.05rem; }
.path li { display: flex; min-width: 0; }
.path li + li::before { content: '/'; padding: 0 .4rem; color: var(--dim); }
.path strong { overflow-wrap: anywhere; }
pre, textarea { width: 100%; margin: 0; padding: .75rem 1rem; border: 1px solid var(--line); border-radius: 8px; background: var(--card); font: 13px/1.5 ui-monospace, monospace; white-space: pre-wrap; overflow-wrap: anywhere; }
pre { max-height: 24rem; overflow: auto; }
textarea { display: block; resize: vertical; }
code { color: var(--dim); font: 13px/1.6 ui-monospace, monospace; }
.facts { display: flex; flex-wrap: wrap; gap: .15rem 1.5rem; margin-top: .75rem; color: var(--dim); font-size: .875rem; }
.buttons { display: flex; flex-wrap: wrap; gap: .5rem 1rem; align-items: center; margin-top: .6rem; font-size: .9rem; }
.pages { display: flex; flex-wrap: wrap; gap: 1rem; margin-top: .75rem; }
button { background: var(--link); border-color: transparent; color: var(--card); font-weight: 600; cursor: pointer; }
button.danger { background: var(--bad); }
button.quiet { border-color: var(--line); background: var(--card); color: var(--link); }
button.quiet.danger { border-color: transparent; background: none; color: var(--bad); font-weight: 400; }
button.quiet:hover:enabled { border-color: currentColor; }
button:disabled { opacity: .6; }
output { color: var(--bad); }
details { margin-top: .9rem; }
td details { margin-top: 0; }
summary { color: var(--link); cursor: pointer; }
details form { display: grid; gap: .75rem; max-width: 36rem; margin-top: .75rem; }
label { display: grid; gap: .25rem; color: var(--dim); font-size: .875rem; }
label > * { color: var(--text); }
.heading { display: flex; flex-wrap: wrap; gap: .4rem 1rem; align-items: center; justify-content: space-between; margin-bottom: .6rem; }
.heading h2 { flex: 1; min-width: 8rem; margin: 0; }
.heading p, .heading button { font-size: .875rem; }
.heading + .facts { margin-top: 0; }
.badges:empty { display: none; }
.activity { display: grid; grid-template-columns: 1fr 1fr; gap: .75rem 2rem; align-items: end; margin-top: 1rem; padding: .9rem 1rem; }
.activity dl { display: grid; grid-template-columns: repeat(3, 1fr); gap: 1rem; }
.activity dt, .activity figcaption { color: var(--dim); font-size: .8rem; }
.activity dd { font-size: 1.5rem; font-weight: 600; line-height: 1.35; font-variant-numeric: tabular-nums; }
.activity small { font-weight: 400; }
.activity figure { margin: 0; }
.activity svg { display: block; width: 100%; height: 3rem; }
.activity rect { fill: var(--tone, var(--line)); }
.activity figcaption { display: flex; justify-content: space-between; margin-top: .15rem; }
.tabs { display: flex; flex-wrap: wrap; gap: .4rem; margin-bottom: .5rem; font-size: .9rem; }
.tabs > * { padding: .35rem .8rem; border: 1px solid var(--line); border-radius: 2rem; background: var(--card); white-space: nowrap; }
.tabs [aria-current] { border-color: var(--link); background: var(--soft-busy); font-weight: 600; }
.tabs + form { margin-bottom: .5rem; font-size: .9rem; }
.steady { position: relative; }
.steady[data-held]::before { content: attr(data-held); position: absolute; top: -.65rem; left: 50%; translate: -50%; padding: 0 .6rem; border: 1px solid var(--line); border-radius: 1rem; background: var(--card); color: var(--dim); font-size: .75rem; white-space: nowrap; }
.gone { opacity: .45; }
.gone strong { text-decoration: line-through; }
.steady table th:nth-child(n) { width: auto; }
.steady .with-errors th:nth-child(1) { width: 19%; }
.steady .with-errors th:nth-child(2) { width: 21%; }
.steady table th.figure { width: 6.5rem; }
.steady table th.actions:nth-child(n) { width: 13rem; }
td.actions { padding-block: .4rem; white-space: nowrap; }
td.actions form { display: inline-block; }
td.actions button { padding: .2rem .6rem; font-size: .85rem; }
.times { display: grid; grid-template-columns: auto 1fr; gap: 0 .5rem; font-size: .8rem; line-height: 1.6; }
.times dt { color: var(--dim); white-space: nowrap; }
.error, .error summary { color: var(--bad); font-size: .85rem; }
.error summary { display: flex; gap: .4rem; }
.error summary::before { content: '▸'; flex: none; color: var(--link); }
.error[open] summary::before { content: '▾'; }
.error:not([open]) span { display: -webkit-box; overflow: hidden; -webkit-box-orient: vertical; -webkit-line-clamp: 3; }
.error[open] span { white-space: pre-wrap; }
.error pre { margin-top: .4rem; padding: .5rem .7rem; background: var(--back); color: var(--text); font-size: 12px; }
.above { margin-bottom: .15rem; color: var(--dim); font-size: .875rem; }
.heading .buttons { gap: .5rem; margin: 0; }
.card > .heading:last-child { margin-bottom: 0; }
.card > .heading + details { margin-top: 0; }
.card li + li { margin-top: .4rem; }
.card li strong { margin-right: .5rem; }
.facts + .card { margin-top: .9rem; }
#limits { margin-top: 1rem; }
#limits h2 { min-width: 16rem; }
#limits .count { display: inline-block; font-size: .9rem; }
#waits li .dim { display: inline-block; }
#calls .badge:not(.good, .bad, .warning) { background: var(--soft-busy); color: var(--busy); }
.fields { display: grid; grid-template-columns: 1fr 1fr; gap: .75rem; }
label input { min-width: 0; }
a.button { display: inline-block; padding: .2rem .6rem; border: 1px solid var(--line); border-radius: 6px; font-size: .85rem; font-weight: 600; }
a.button:hover { border-color: currentColor; text-decoration: none; }
.steady .groups th.figure { width: 5.25rem; }
.steady .groups th.wide { width: 10rem; }
.steady table.groups th.actions:nth-child(n) { width: 23rem; }
.groups td.actions { white-space: normal; }
.workflow table th:nth-child(1) { width: 26%; }
.workflow table th:nth-child(2) { width: 14%; }
.workflow table th:nth-child(3):not(:last-child) { width: 24%; }
.workflow table th:last-child:nth-child(n) { width: auto; }
@media (max-width: 1040px) {
  .steady table.groups th.actions:nth-child(n) { width: 11rem; }
  .steady .groups th.wide { width: 7rem; }
  .groups td.actions > * { margin-bottom: .25rem; }
}
@media (max-width: 860px) {
  .activity { grid-template-columns: 1fr; }
  .steady table th.actions:nth-child(n) { width: 8rem; }
  td.actions { white-space: normal; }
}
@media (max-width: 640px) {
  main { padding: .75rem 1rem 2rem; }
  h1 { margin: 1rem 0; font-size: 1.2rem; gap: .6rem; }
  h1 .dot { margin-top: .4rem; }
  .finder { flex-wrap: wrap; gap: .4rem 1rem; }
  .finder input { flex: 1 0 100%; }
  table, tbody, tr, td, caption { display: block; }
  thead { position: absolute; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%); }
  td { display: flex; flex-wrap: wrap; gap: 0 .4rem; padding: .1rem 1rem; border-top: 0; }
  td::before { content: attr(data-label); flex: 0 0 5.5rem; color: var(--dim); font-size: .8rem; line-height: 1.9; }
  td:first-child::before { content: none; }
  td small { flex-basis: 100%; }
  td.none { display: none; }
  tr { padding: .6rem 0; }
  tr + tr { border-top: 1px solid var(--line); }
  td:not(:first-child) small { padding-left: 5.9rem; }
  caption { padding: .6rem 1rem 0; }
  td:not([data-label])::before { content: none; }
  td .error { flex-basis: 100%; min-width: 0; }
  td.actions { justify-content: space-between; }
  td.actions button { padding: .4rem .8rem; }
  .heading .title:has(+ .buttons) { flex-basis: 100%; }
  .groups td.actions { justify-content: flex-start; margin-top: .3rem; }
  a.button { padding: .4rem .8rem; }
  .workflow tr { display: grid; grid-template-columns: 1fr auto; }
  .workflow td:nth-child(2) { display: block; text-align: right; }
  .workflow td:nth-child(n + 3) { grid-column: 1 / -1; }
  .workflow td:not(:first-child) small { padding-left: 0; }
  .activity dl { gap: .5rem; }
  .activity dd { font-size: 1.2rem; }
  .tabs { gap: .3rem; font-size: .8rem; }
  .tabs > * { padding: .35rem .55rem; }
  .tabs + form, .tabs + form input { width: 100%; }
  .events li { grid-template-columns: 1fr; gap: 0; }
}
`
