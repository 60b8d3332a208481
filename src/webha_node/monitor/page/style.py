"""The style sheet of the status page, for light and dark mode and for screens from phone size up.

Colour is never the only signal: every state also has a symbol and a word.
"""

CSS = """
:root { color-scheme: light dark; --back: #fff; --text: #1c1e21; --soft: #565c64; --line: #d4d8dd; --box: #f4f5f7; \
--link: #0b57b0;
  --well: #17683a; --problem: #b3180f; --unknown: #7a4a00 }
@media (prefers-color-scheme: dark) { :root { --back: #16181b; --text: #e9ebee; --soft: #a9b0b9; --line: #3a3f46; \
--box: #212429; --link: #8ab8ff;
  --well: #74d39a; --problem: #ff9a90; --unknown: #f2c063 } }
* { box-sizing: border-box }
body { margin: 0; background: var(--back); color: var(--text); font: 1rem/1.5 system-ui, sans-serif; overflow-wrap: \
anywhere }
main { max-width: 56rem; margin: 0 auto; padding: 1rem }
#es, #es:target ~ #en { display: none }
#es:target { display: block }
h1 { font-size: 1.6rem; line-height: 1.25; margin: .5rem 0 }
h2 { font-size: 1.15rem; margin: 2rem 0 .5rem }
h3 { font-size: 1rem; margin: 0 }
p { margin: .25rem 0 }
a { color: var(--link) }
a, [tabindex] { outline-offset: 2px }
:focus-visible { outline: 3px solid var(--link) }
.top { display: flex; flex-wrap: wrap; justify-content: space-between; gap: .25rem 1rem }
.soft { color: var(--soft) }
.well { color: var(--well) } .problem { color: var(--problem) } .unknown { color: var(--unknown) }
ul { list-style: none; margin: 0; padding: 0 }
li { padding: .6rem .8rem; margin: .5rem 0; background: var(--box); border-left: 4px solid var(--line) }
li.problem, li.unknown { color: inherit; border-color: var(--problem) }
li.unknown { border-color: var(--unknown) }
code { display: block; margin-top: .25rem; font: .9rem/1.5 ui-monospace, monospace }
code::before { content: "$ "; color: var(--soft) }
.plots { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(20rem, 100%), 1fr)); gap: 1rem 2rem; \
margin: .75rem 0 }
figure { margin: 0; font-size: .85rem } figcaption { display: flex; justify-content: space-between; gap: .5rem }
svg { display: block; width: 100%; height: 5rem; background: var(--box); fill: var(--link) }
.errors svg { fill: var(--problem) } figure .top { gap: 0 }
svg path { stroke: var(--text); stroke-width: 1.5px; vector-effect: non-scaling-stroke }
svg .update { stroke-dasharray: 4 3 }
.wide { overflow-x: auto }
table { border-collapse: collapse; width: 100% }
th, td { text-align: left; padding: .4rem .6rem .4rem 0; border-bottom: 1px solid var(--line); vertical-align: top; \
overflow-wrap: normal }
th { font-weight: 600 }
dl { display: grid; grid-template-columns: minmax(8rem, max-content) 1fr; gap: .25rem 1rem; margin: 0 }
dt { color: var(--soft) } dd { margin: 0 }
@media (max-width: 30rem) { th, td { font-size: .9rem; padding-right: .4rem } dl { grid-template-columns: \
1fr } dd { margin-bottom: .5rem } }
"""
