'use strict';

document.addEventListener('keydown', (event) => {
  const search = document.querySelector('#search');
  if (event.key !== '/' || event.target === search) return;
  event.preventDefault();
  search.select();
  search.focus();
});
// A link to a section of this page loads nothing, so the menu would stay in front of that section.
document.querySelector('nav').addEventListener('click', ({target, currentTarget: menu}) => {
  if (target.closest('a')) menu.togglePopover(false);
});
