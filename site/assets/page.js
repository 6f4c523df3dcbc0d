/** Adds the menu of narrow windows, the search key and the diagrams. A page is readable without this script. */
const menu = document.querySelector('.menu');
menu.addEventListener('click', () =>
  menu.setAttribute('aria-expanded', document.body.classList.toggle('menu-open')),
);

const sidebar = document.querySelector('.sidebar');
sidebar.scrollTop = (sidebar.querySelector('[aria-current]')?.offsetTop ?? 0) - sidebar.clientHeight / 2;

document.addEventListener('keydown', (event) => {
  if (event.key !== '/' || event.target.matches('input')) return;
  event.preventDefault();
  document.querySelector('input[name=q]').focus();
});

/** A diagram that cannot be drawn stays a code block. */
async function drawDiagrams() {
  const theme = matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'neutral';
  mermaid.initialize({ startOnLoad: false, suppressErrorRendering: true, theme });
  for (const [at, code] of document.querySelectorAll('.language-mermaid').entries()) {
    const drawn = await mermaid.render(`diagram-${at}`, code.textContent).catch(console.error);
    if (drawn) code.parentElement.outerHTML = `<figure>${drawn.svg}</figure>`;
  }
  // The diagrams have moved the headings below them.
  document.querySelector(':target')?.scrollIntoView();
}

if (globalThis.mermaid) drawDiagrams();
