# Sources of stead-check; the program itself is made in bin/.
