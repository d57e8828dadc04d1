/*
 * heap: how the server uses glibc's allocator, and how free memory goes back to the system.
 *
 * glibc cannot give back what is locked: the kernel refuses its MADV_DONTNEED. So we allocate the
 * free pieces ourselves, discard their pages in the way that is allowed (Linux 5.18), and free them
 * again. Nothing is ever unlocked, and nothing is discarded that is not ours at that moment.
 */
#ifndef VAULT_SERVER_HEAP_H
#define VAULT_SERVER_HEAP_H

/* Before the first thread starts. */
void heap_setup(void);
/* Does nothing unless a megabyte has come free since it last did something. From one thread at a
 * time; it may take milliseconds. */
void heap_give_back(void);

#endif
