# Sources of flannel; the programs are made in bin/.
