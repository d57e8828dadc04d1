# Sources of skydns; the programs are made in bin/.
