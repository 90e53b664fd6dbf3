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
#lost, #failed { position: sticky; top: 0; z-index: 1; margin: 0; padding: .5rem 1.5rem; background: var(--bad); color: var(--card); }
.peers { display: grid; grid-template-columns: repeat(auto-fit, minmax(15rem, 1fr)); gap: .75rem; margin-top: 0; }
.card, .timeline, table, .partitions, .events, .empty { background: var(--card); border: 1px solid var(--line); border-radius: 8px; }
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
.attempts small.bad { white-space: pre-wrap; }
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
button:disabled { opacity: .6; }
output { color: var(--bad); }
details { margin-top: .9rem; }
td details { margin-top: 0; }
summary { color: var(--link); cursor: pointer; }
details form { display: grid; gap: .75rem; max-width: 36rem; margin-top: .75rem; }
label { display: grid; gap: .25rem; color: var(--dim); font-size: .875rem; }
label > * { color: var(--text); }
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
  .events li { grid-template-columns: 1fr; gap: 0; }
}
`
